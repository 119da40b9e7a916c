package adminserver

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/adminclient"
	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger/memory"
	"github.com/interlok-ha/interlok-ha/internal/message/stream"
	"github.com/interlok-ha/interlok-ha/test/apitest"
)

// gatedSteps permits each call for a minute. An effect with the name "slow" waits until commit is closed, or until its
// session ends.
type gatedSteps struct {
	commit, entered chan struct{}
}

func (g *gatedSteps) Report(context.Context, []admin.Step) (admin.StepsAnswer, error) {
	return admin.StepsAnswer{}, nil
}

func (g *gatedSteps) OpenSession(int) ledger.Server {
	return &gatedSession{g, ledger.New(new(memory.Cluster).Promote(false)).NewSession(), make(chan struct{})}
}

type gatedSession struct {
	*gatedSteps
	ledger *ledger.Session
	closed chan struct{}
}

func (s *gatedSession) Apply(c call.Call) (ledger.Answer, error) {
	if effect, ok := c.(*call.Effect); ok && effect.Name == "slow" { // Only the ledger can make an answer that waits.
		return s.ledger.Apply(&call.Signal{})
	}
	return ledger.Answer{Left: time.Minute}, nil
}

func (s *gatedSession) BeginCommit(_ []ledger.Pending, then func(isFinal bool)) { then(false) }

func (s *gatedSession) Commit(all []ledger.Pending) {
	s.entered <- struct{}{}
	select {
	case <-s.commit:
		all[0].Answer = ledger.Answer{Left: time.Minute}
	case <-s.closed:
		all[0].Err = &admin.Error{Kind: admin.KindUnavailable}
	}
}

func (s *gatedSession) Close() { close(s.closed) }

// effectLine returns the line that begins an effect.
func effectLine(tag int, name string) string {
	c := &call.Effect{Name: name}
	return fmt.Sprintf("%d\t%s\n", tag, call.Append(nil, c))
}

func TestAnswerThatWaitsForACommitDelaysNoLaterCall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := &gatedSteps{commit: make(chan struct{}), entered: make(chan struct{}, 1)}
		s := piped(t, g)
		s.exchange(effectLine(1, "slow")+effectLine(2, "quick"), "2", "\t60000\n")

		close(g.commit)
		answer, err := s.in.ReadString('\n')
		if answer != "1\t60000\n" {
			t.Errorf("the answer after the commit is %q, %v; want that to the first line", answer, err)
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
	_, _ = io.WriteString(s, "POST /v1/steps HTTP/1.1\r\nHost: instance\r\nUpgrade: "+stream.Protocol+"\r\n"+
		stream.Announcement+"\r\n")
	resp, err := http.ReadResponse(s.in, nil)
	if err != nil {
		t.Fatal(err)
	}
	resp.Body.Close()
	return s, resp.StatusCode
}

// exchange sends lines, and checks the next answer.
func (s rawStream) exchange(lines, tag, want string) {
	s.t.Helper()
	_, _ = io.WriteString(s, lines)
	if line, err := s.in.ReadString('\n'); !strings.HasPrefix(line, tag+"\t") || !strings.Contains(line, want) {
		s.t.Errorf("%.80q has the answer %q, %v; want %s and %q", lines, line, err, tag, want)
	}
}

// A bad line is refused alone, and a call that waits is refused when the instance stops.
func TestStreamLines(t *testing.T) {
	g := &gatedSteps{entered: make(chan struct{}, 1)}
	path, stop := serve(t, newFakeNode(), func(s *Server) { s.cfg.Steps = g })
	s, _ := requestUpgrade(t, path)
	s.exchange("\n", "0", `"kind":"usage"`)
	s.exchange(effectLine(1, ""), "1", `"kind":"usage"`)
	s.exchange(effectLine(2, strings.Repeat("A", 3*maxStepsBody)), "2", "too-large")
	s.exchange(effectLine(3, "slow")+effectLine(4, "quick"), "4", "\t60000\n")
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
	if _, err := apitest.Report(t.Context(), adminclient.New(path), 0); err != nil {
		t.Errorf("a request without an upgrade: %v", err)
	}
}

// piped serves a stream without a socket, for a test in a bubble.
func piped(t *testing.T, g Steps) rawStream {
	near, far := net.Pipe()
	a := newAPI(Config{Node: newFakeNode(), Steps: g}, nil)
	go newStepStream(a, far).serve(context.Background(), far)
	t.Cleanup(func() { near.Close() })
	return rawStream{near, t, bufio.NewReader(near)}
}

// A stream refuses further work while too many of its calls wait, and answers each line.
func TestStreamHoldsLittle(t *testing.T) {
	const waiting = maxStreamBacklog/workerOverhead + 1
	synctest.Test(t, func(t *testing.T) {
		g := &gatedSteps{commit: make(chan struct{}), entered: make(chan struct{}, waiting)}
		s := piped(t, g)
		for i := 1; i <= waiting; i++ {
			_, _ = io.WriteString(s, effectLine(i, "slow"))
		}
		s.exchange(effectLine(waiting+1, "slow"), fmt.Sprint(waiting+1), `"kind":"busy"`)
		s.exchange(fmt.Sprintf("99999\t%s\n", call.Append(nil, new(call.Lease))), "99999", "\t60000\n")

		close(g.commit)
		time.Sleep(time.Second) // the program is frozen, and reads no answers
		for range waiting {
			if line, err := s.in.ReadString('\n'); !strings.HasSuffix(line, "\t60000\n") {
				t.Fatalf("an answer is %q, %v", line, err)
			}
		}
	})
}

// stalledSteps has a ledger whose commits wait until resume is closed.
type stalledSteps struct {
	gatedSteps
	resume chan struct{}
}

func (g *stalledSteps) OpenSession(int) ledger.Server {
	cluster := &memory.Cluster{BeforeCommit: func() error {
		<-g.resume
		return nil
	}}
	return ledger.New(cluster.Promote(false)).NewSession()
}

func TestRenewalIsAnsweredWhileThousandsOfProducersWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const orders = 5000
		g := &stalledSteps{resume: make(chan struct{})}
		s := piped(t, g)
		_ = s.SetDeadline(time.Now().Add(time.Minute))

		for n := uint64(1); n <= orders; n++ {
			begin := &call.BeginReport{Delivery: n, Workflow: "orders", Message: fmt.Sprint("o-", n)}
			publish := &call.Publish{Delivery: n, Name: "ship", Run: "1"}
			_, _ = fmt.Fprintf(s, "0\t%s\n%d\t%s\n", call.Append(nil, begin), n, call.Append(nil, publish))
		}
		s.exchange(fmt.Sprintf("9999\t%s\n", call.Append(nil, new(call.Lease))), "9999", "\t3600000")

		close(g.resume)
		for range orders {
			if answer, err := s.in.ReadString('\n'); !strings.HasSuffix(answer, "\t3600000\n") {
				t.Fatalf("a producer has the answer %q, %v, want its permission", answer, err)
			}
		}
	})
}
