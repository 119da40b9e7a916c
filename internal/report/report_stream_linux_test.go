package report

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"
)

// farEnd gives the socket a stream, and returns the instance's end of it.
func farEnd(t *testing.T, socket string, period time.Duration) (*os.File, *bufio.Reader) {
	fds, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM|syscall.SOCK_NONBLOCK|syscall.SOCK_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	far := os.NewFile(uintptr(fds[1]), "far")
	t.Cleanup(func() { far.Close() })
	mu.Lock()
	defer mu.Unlock()
	streams[socket] = startStream(socket, os.NewFile(uintptr(fds[0]), "near"), period)
	return far, bufio.NewReader(far)
}

// requests returns the socket of a server that accepts all, and the bodies that it receives.
func requests(t *testing.T) (socket string, bodies chan string) {
	bodies = make(chan string, 100)
	return serve(t, func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		bodies <- string(body)
		ok(w)
	}), bodies
}

func TestStreamBytes(t *testing.T) {
	far, lines := farEnd(t, t.Name(), time.Hour)
	r := New(t.Name())
	e := Event{ID: "m\t1", Kind: "workflow", Step: "w", Phase: Started, Payload: "AAE=", Once: true}
	e.Extras = Extras{Repeats: true, Stamp: "7", Commit: true}
	first := r.Send(e)
	r.Flush(0) // it has no line
	second := r.Send(Event{ID: "n", Kind: "workflow", Step: "w", Instance: "i", Phase: Failed, Error: "e"})
	for _, want := range []string{
		`1 worc "workflow" "started" "m\u00091" "w" "" "" "7" AAE=`,
		`3 w "workflow" "failed" "n" "w" "i" "e" "" `,
	} {
		if line, err := lines.ReadString('\n'); line != strings.ReplaceAll(want, " ", "\t")+"\n" {
			t.Errorf("the line is %q, %v", line, err)
		}
	}
	fmt.Fprint(far, "99\t0\n3\t0\n1\t{\"kind\":\"duplicate\",\"sta")
	if err := second(); err != nil {
		t.Error(err)
	}
	fmt.Fprint(far, `te":"done","detail":"a \ud83d\ude00","mend":"b"}`+"\n")
	if e, _ := errors.AsType[*Error](first()); e == nil || *e != (Error{"duplicate", "done", "a 😀; b"}) {
		t.Errorf("the refusal is %#v", e)
	}
}

// Only the events without an answer are sent again, in their order.
func TestBrokenStream(t *testing.T) {
	socket, bodies := requests(t)
	far, _ := farEnd(t, socket, time.Hour)
	r := New(socket)
	for _, id := range []string{"a", "b"} {
		r.Add(Event{ID: id, Phase: Started})
	}
	last := r.Send(Event{ID: "c", Phase: Started})
	fmt.Fprint(far, "2\t0\n3\t")
	far.Close()
	if err := last(); err != nil {
		t.Fatal(err)
	}
	want := encode([]Event{{ID: "a", Phase: Started}, {ID: "c", Phase: Started}})
	if got := <-bodies; got != string(want) {
		t.Errorf("sent %s", got)
	}
}

// A frozen instance fills the queue but blocks no plain step, and at last fails those that wait. They are not sent
// again, because the instance will read them when it thaws.
func TestFrozenInstance(t *testing.T) {
	socket, _ := requests(t)
	farEnd(t, socket, time.Hour)
	r, queued := New(socket), 0
	for range maxQueue + 5 {
		if r.Add(Event{ID: "m", Phase: Started}) {
			queued++
		}
	}
	if queued != maxQueue || !r.Add(Event{ID: "m", Phase: Completed, Owed: true}) {
		t.Errorf("%d events were queued, or an end was dropped", queued)
	}

	socket, bodies := requests(t)
	farEnd(t, socket, time.Millisecond)
	r = New(socket)
	_, recorded, err := r.Fence(t.Context(), Event{ID: "fenced", Phase: Started})
	if !errors.Is(err, ErrUnreachable) || !recorded {
		t.Errorf("the fence returns %v, %v", recorded, err)
	}
	if err := r.Send(Event{ID: "next", Phase: Started})(); err != nil || strings.Contains(<-bodies, "fenced") {
		t.Errorf("the next report returns %v, or repeats the fence", err)
	}
}

// No answer makes the reader panic, and only one with the tag of an event releases it.
func FuzzAnswers(f *testing.F) {
	for _, text := range []string{"1\t0\n", "1\t250\n1\t0\n", "\n\t\n2\t{", "1\t{\"kind\":1}\n", "-1\t-1\n"} {
		f.Add([]byte(text))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		answer := make(chan verdict, 1)
		s := &stream{open: map[int64]*sentEvent{1: {Event{answer: answer}, new(Reporter)}}}
		if rest := s.dispatchAnswers(text); strings.Contains(string(rest), "\n") || len(answer)+len(s.open) != 1 {
			t.Errorf("%q is left, with %d answers and %d open events", rest, len(answer), len(s.open))
		}
	})
}

func TestLineHasTheTimeOfAStep(t *testing.T) {
	_, lines := farEnd(t, t.Name(), time.Hour)
	New(t.Name()).Send(Event{ID: "m", Phase: Completed, Took: 600 * time.Microsecond})
	if line, err := lines.ReadString('\n'); !strings.HasPrefix(line, "1\twt600\t") {
		t.Errorf("the line is %q, %v, want the flags wt600", line, err)
	}
}
