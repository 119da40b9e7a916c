package stream

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"
)

// farEnd returns the calls on a new stream, and the instance's end of that stream.
func farEnd(t *testing.T, period time.Duration) (Calls, *os.File) {
	near, far := socketPair(t)
	return Calls{startStream(t.Name(), near, period, restTime)}, far
}

// socketPair returns the program's end of a new connection, and the instance's.
func socketPair(t *testing.T) (near, far *os.File) {
	fds, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM|syscall.SOCK_NONBLOCK|syscall.SOCK_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}

	far = os.NewFile(uintptr(fds[1]), "far")
	t.Cleanup(func() { far.Close() })
	return os.NewFile(uintptr(fds[0]), "near"), far
}

// request sends a call with this text, and returns the channel that receives its error.
func request(c Calls, text string) <-chan error {
	result := make(chan error, 1)
	go func() {
		_, _, err := c.Request(func(b []byte) []byte { return append(b, text...) }, false)
		result <- err
	}()
	return result
}

func TestAnswersArriveInAnyOrderAndInPieces(t *testing.T) {
	calls, far := farEnd(t, time.Hour)
	lines := bufio.NewReader(far)

	var results []<-chan error
	for i, text := range []string{"first", "second"} {
		results = append(results, request(calls, text))
		want := fmt.Sprintf("%d\t%s\n", i+1, text)
		if line, err := lines.ReadString('\n'); line != want {
			t.Errorf("the line is %q with the error %v, want %q", line, err, want)
		}
	}

	fmt.Fprint(far, "99\t0\n2\t0\n1\t{\"kind\":\"duplicate\",\"sta")
	if err := <-results[1]; err != nil {
		t.Errorf("the second call returns %v, want nil", err)
	}

	fmt.Fprint(far, `te":"done","detail":"a \ud83d\ude00","mend":"b"}`+"\n")
	want := Error{"duplicate", "done", "a 😀; b"}
	if got, _ := errors.AsType[*Error](<-results[0]); got == nil || *got != want {
		t.Errorf("the refusal is %#v, want %#v", got, want)
	}
}

func TestCallFailsIfTheInstanceHangsUpOrStaysSilent(t *testing.T) {
	calls, far := farEnd(t, time.Hour)
	hungUp := request(calls, "call")
	far.Close()

	calls, _ = farEnd(t, time.Millisecond)
	for _, err := range []error{<-hungUp, <-request(calls, "call")} {
		if !errors.Is(err, ErrUnreachable) {
			t.Errorf("the call returns %v, want ErrUnreachable", err)
		}
	}
}

// No answer makes the reader panic, and only one with the tag of a call releases it.
func FuzzAnswers(f *testing.F) {
	for _, text := range []string{"1\t0\n", "1\t250\n1\t0\n", "\n\t\n2\t{", "1\t{\"kind\":1}\n", "-1\t-1\n"} {
		f.Add([]byte(text))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		answer := make(chan verdict, 1)
		s := &stream{open: map[int64]chan verdict{1: answer}}
		if rest := s.dispatchAnswers(text); strings.Contains(string(rest), "\n") || len(answer)+len(s.open) != 1 {
			t.Errorf("%q is left, with %d answers and %d open calls", rest, len(answer), len(s.open))
		}
	})
}
