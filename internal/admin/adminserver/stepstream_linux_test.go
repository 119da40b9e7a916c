package adminserver

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/adminclient"
	"github.com/interlok-ha/interlok-ha/internal/message/stream"
)

// gatedSteps holds a step with the name "slow" until commit is closed, and is busy once for each with the name "busy".
type gatedSteps struct {
	commit, entered chan struct{}

	mu    sync.Mutex // guards the rest
	taken []admin.Step
	busy  bool
}

// AllowRepeat is recorded as a step with that name.
func (g *gatedSteps) AllowRepeat(ids ...string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, id := range ids {
		g.taken = append(g.taken, admin.Step{ID: id, Step: "repeat"})
	}
}

func (g *gatedSteps) Report(context.Context, []admin.Step) (admin.StepsAnswer, error) {
	return admin.StepsAnswer{}, nil
}

func (g *gatedSteps) Record(s *admin.Step, _ bool, a *admin.StepsAnswer) (wait func(context.Context) error, _ error) {
	g.mu.Lock()
	defer g.mu.Unlock()

	g.busy = s.Step == "busy" && !g.busy
	switch {
	case g.busy:
		return nil, &admin.Error{Kind: admin.KindBusy}
	case s.Step == "done":
		return nil, &admin.Error{Kind: admin.KindDuplicate, State: "done", Detail: `it is "done"`}
	}

	g.taken = append(g.taken, *s)
	if s.Fence {
		a.Fence = &admin.StepsFence{ForMs: 60_000}
	}
	if s.Step == "slow" {
		return g.awaitCommit, nil
	}
	return nil, nil
}

func (g *gatedSteps) awaitCommit(ctx context.Context) error {
	g.entered <- struct{}{}
	select {
	case <-g.commit:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (g *gatedSteps) of(id string) (steps []admin.Step) {
	g.mu.Lock()
	defer g.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(g.taken), func(s admin.Step) bool { return s.ID != id })
}

func TestAnswerThatWaitsForACommitDelaysNoLaterReport(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := &gatedSteps{commit: make(chan struct{}), entered: make(chan struct{}, 1)}
		s := piped(t, g)

		s.exchange(`1 wf "producer" "started" "m" "slow" "" "" "" `+"\n"+
			`2 wf "producer" "started" "m" "running" "" "" "" `+"\n", "2", "\t60000\n")
		if got := g.of("m"); len(got) != 2 || got[0].Step != "slow" {
			t.Errorf("the recorded steps are %v, want both in their order", got)
		}

		close(g.commit)
		answer, err := s.in.ReadString('\n')
		if answer != "1\t60000\n" {
			t.Errorf("the answer after the commit is %q, %v; want that to the first line", answer, err)
		}
	})
}

func TestStreamFields(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := new(gatedSteps)
		s := piped(t, g)
		payload := strings.Repeat("AAAA", 80<<10)

		s.exchange(`1 wor "workflow" "started" "a\u0009\"ü" "busy" "i" "" "1\u00092" `+payload+"\n", "1", "\t0\n")
		s.exchange(`2 wc "workflow" "failed" "a\u0009\"ü" "w" "" "x\u000d" "" `+"\n", "2", "\t0\n")
		s.exchange(`3 wo "workflow" "started" "m" "done" "" "" "" `+"\n", "3", `"state":"done"`)

		const id = "a\t\"ü"
		want := []admin.Step{
			{
				ID: id, Kind: admin.StepWorkflow, Step: "busy", Instance: "i", Phase: admin.StepStarted,
				Once: true, Repeats: true, Stamp: "1\t2", Payload: payload, PayloadEncoding: admin.InBase64,
			},
			{ID: id, Kind: admin.StepWorkflow, Step: "w", Phase: admin.StepFailed, Error: "x\r", Commit: true},
		}
		if got := g.of(id); !slices.Equal(got, want) {
			t.Errorf("the recorded steps are %.100v, want %.100v", got, want)
		}
	})
}

// rawStream is an upgraded connection that a test writes and reads itself.
type rawStream struct {
	net.Conn
	t  *testing.T
	in *bufio.Reader
}

func requestUpgrade(t *testing.T, path string) (_ rawStream, status int) {
	conn := dial(t, path)
	s := rawStream{conn, t, bufio.NewReader(conn)}
	_, _ = io.WriteString(s, "POST /v1/steps HTTP/1.1\r\nHost: instance\r\nUpgrade: "+stream.Protocol+"\r\n\r\n")
	resp, err := http.ReadResponse(s.in, nil)
	if err != nil {
		t.Fatal(err)
	}
	resp.Body.Close()
	return s, resp.StatusCode
}

// exchange sends lines, and checks the next answer. Spaces stand for tabs.
func (s rawStream) exchange(lines, tag, want string) {
	s.t.Helper()
	_, _ = io.WriteString(s, strings.ReplaceAll(lines, " ", "\t"))
	if line, err := s.in.ReadString('\n'); !strings.HasPrefix(line, tag+"\t") || !strings.Contains(line, want) {
		s.t.Errorf("%.80q has the answer %q, %v; want %s and %q", lines, line, err, tag, want)
	}
}

// A bad line is refused alone, and a fence that waits is refused when the instance stops.
func TestStreamLines(t *testing.T) {
	g := &gatedSteps{entered: make(chan struct{}, 1)}
	path, stop := serve(t, newFakeNode(), func(s *Server) { s.cfg.Steps = g })
	s, _ := requestUpgrade(t, path)
	s.exchange("\n", "0", "not a step")
	s.exchange(`1 x "service" "started" "m" "s" "" "" "" `+"\n", "1", "flag 'x'")
	s.exchange(`2  "workflow" "started" "m" "s" "" "" "" `+strings.Repeat("A", 3*maxStepsBody)+"\n", "2", "too-large")
	s.exchange(`3 wf "producer" "started" "m" "slow" "" "" "" `+"\n"+
		`4 wf "producer" "started" "n" "p" "" "" "" `+"\n", "4", "\t60000\n")
	if err := stop(); err != nil {
		t.Fatal(err)
	}
	s.exchange("", "3", `"kind":"unavailable"`)
}

func TestStreamsAreLimited(t *testing.T) {
	path, _ := serve(t, newFakeNode(), func(s *Server) { s.cfg.Steps = new(gatedSteps) })
	for i := range maxStepStreams + 1 {
		if _, status := requestUpgrade(t, path); (status == 101) != (i < maxStepStreams) {
			t.Fatalf("stream %d has the status %d", i, status)
		}
	}
	if _, err := adminclient.New(path).Report(t.Context(), 0); err != nil {
		t.Errorf("a request without an upgrade: %v", err)
	}
}

// piped serves a stream without a socket, for a test in a bubble.
func piped(t *testing.T, g Steps) rawStream {
	near, far := net.Pipe()
	go newStepStream(newAPI(Config{Node: newFakeNode(), Steps: g}, nil), far).serve(context.Background(), far)
	t.Cleanup(func() { near.Close() })
	s := rawStream{near, t, bufio.NewReader(near)}
	if resp, err := http.ReadResponse(s.in, nil); err != nil || resp.Body.Close() != nil {
		t.Fatal(err)
	}
	return s
}

// A stream is not read while too much of it is unanswered, and loses nothing by that.
func TestStreamHoldsLittle(t *testing.T) {
	const lines = 2 * maxStreamBacklog / stepOverhead
	synctest.Test(t, func(t *testing.T) {
		g := &gatedSteps{commit: make(chan struct{}), entered: make(chan struct{}, lines)}
		s := piped(t, g)
		go func() {
			for i := 1; i <= lines; i++ {
				line := fmt.Sprintf(`%d|wf|"producer"|"started"|"%[1]d"|"slow"|""|""|""|`+"\n", i)
				_, _ = s.Write(withTabs(line))
			}
		}()
		synctest.Wait()
		if n := len(g.entered); n > lines/2+1 || n < lines/4 {
			t.Errorf("%d steps wait", n)
		}
		close(g.commit)
		time.Sleep(time.Second) // the program is frozen, and reads no answers
		for range lines {
			if line, err := s.in.ReadString('\n'); !strings.HasSuffix(line, "\t60000\n") {
				t.Fatalf("an answer is %q, %v", line, err)
			}
		}
	})
}

// A program that is gone before it has the answer has not begun its workflow, so the next delivery is no duplicate.
func TestStreamUndeliveredStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := new(gatedSteps)
		s := piped(t, g)
		s.exchange(`1 wo "workflow" "started" "answered" "w" "" "" "" `+"\n", "1", "\t0\n")
		_, _ = io.WriteString(s, strings.ReplaceAll(`2 wo "workflow" "started" "m" "w" "" "" "" `+"\n", " ", "\t"))
		synctest.Wait()
		s.Close()
		synctest.Wait()
		if got := g.of("m"); len(got) != 2 || got[1].Step != "repeat" || len(g.of("answered")) != 1 {
			t.Errorf("recorded: %v", g.taken)
		}
	})
}
