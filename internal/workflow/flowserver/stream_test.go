package flowserver

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/apihttp"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowline"
)

// stalledEngine answers reports at once. Its other calls last until their context ends.
type stalledEngine struct{ flowapi.Engine }

func (stalledEngine) Start(ctx context.Context, _ flowapi.Run) error {
	<-ctx.Done()
	return ctx.Err()
}

func (stalledEngine) Wait(ctx context.Context, _ flowapi.Run) (flowapi.Outcome, error) {
	<-ctx.Done()
	return flowapi.Outcome{State: flowapi.Running}, nil
}

func (stalledEngine) Report(_ context.Context, r flowapi.Report) (flowapi.Answer, error) {
	return flowapi.Answer{Proceed: true, Key: r.Step}, nil
}

func (stalledEngine) Work(ctx context.Context, w flowapi.Work, send func(flowapi.Task) error) error {
	settings := fmt.Sprintf("ordered %t, given-up %t", w.Workflows[0].Ordered, w.WantsGivenUp)
	err := send(flowapi.Task{Type: flowapi.TaskReady, Attempt: settings})
	<-ctx.Done()
	return err
}

// program is the other end of a stream.
type program struct {
	t            *testing.T
	conn         net.Conn
	answers      *bufio.Reader
	stopInstance context.CancelFunc
}

// withStream runs a test in simulated time.
func withStream(t *testing.T, test func(p *program)) {
	synctest.Test(t, func(t *testing.T) {
		ours, theirs := net.Pipe()
		defer ours.Close()

		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		go serveStream(ctx, &Config{Engine: stalledEngine{}}, theirs, theirs)
		test(&program{t, ours, bufio.NewReader(ours), stop})
	})
}

func (p *program) send(format string, args ...any) {
	p.t.Helper()
	if _, err := fmt.Fprintf(p.conn, format+"\n", args...); err != nil {
		p.t.Fatal(err)
	}
}

// want fails unless the next answer has the given beginning and parts.
func (p *program) want(beginning string, parts ...string) {
	p.t.Helper()
	got, err := p.answers.ReadString('\n')
	fits := strings.HasPrefix(got, beginning)
	for _, part := range parts {
		fits = fits && strings.Contains(got, part)
	}
	if !fits {
		p.t.Fatalf("the answer is %q (%v), want %q with %q", got, err, beginning, parts)
	}
}

func (p *program) wantReportAnswered() {
	p.t.Helper()
	p.send("99999\treport\t\t" + `{"step":"<a>#1"}`)
	p.want("99999\tok\t" + `{"proceed":true,"key":"<a>#1"}` + "\n")
}

func (p *program) wantEnd() {
	p.t.Helper()
	if rest, err := io.ReadAll(p.answers); len(rest) > 0 || err != nil {
		p.t.Fatalf("the stream ends with %q (%v), want nothing", rest, err)
	}
}

func TestSlowCallLastsUntilItsTimeoutAndDelaysNoOther(t *testing.T) {
	withStream(t, func(p *program) {
		began := time.Now()
		p.send("1\twait\t60000\t{}")
		p.wantReportAnswered()

		p.want("1\tok\t" + `{"state":"running"}`)
		if took := time.Since(began); took != time.Minute {
			p.t.Errorf("the wait took %v, want a minute", took)
		}
	})
}

func TestAbandonEndsOnlyItsCall(t *testing.T) {
	withStream(t, func(p *program) {
		p.send("1\twait\t\t{}")
		p.send("2\twork\t\t" + `{"workflows":[{"name":"w","ordered":true}]}`)
		p.want("2\ttask\t", "ordered true, given-up true")

		p.send("7\tabandon")
		p.send("2\tabandon")
		p.want("2\tok\t{}")
		synctest.Wait()
		p.wantReportAnswered()
	})
}

func TestBadLineIsRefusedAlone(t *testing.T) {
	withStream(t, func(p *program) {
		p.send("1\twait\t\t{}")
		for _, tt := range []struct{ line, tag, kind string }{
			{"", "0", "usage"},
			{"x\twait\t\t{}", "0", "usage"},
			{"1\twait\t\t{}", "1", "usage"},
			{"2\tdance\t\t{}", "2", "usage"},
			{"3\twait\tsoon\t{}", "3", "usage"},
			{"4\twait\t\t" + `{"colour":1}`, "4", "usage"},
			{"5\tstart\t\t" + `{"orderKey":""}`, "5", "usage"},
			{"6\treport\t\t{}" + strings.Repeat(" ", flowline.MaxCall), "6", "too-large"},
			{"7\tstate\t\t{}", "7", "unknown"},
			{"8\tsend\t\t{}", "8", "internal"}, // This engine panics.
		} {
			p.send("%s", tt.line)
			p.want(tt.tag+"\tproblem\t", `"kind":"`+tt.kind+`"`)
		}
		p.wantReportAnswered()
	})
}

func TestWaitsAndStartsHaveSeparateLimitsAndReportsHaveNone(t *testing.T) {
	withStream(t, func(p *program) {
		const limit = 64
		padding := strings.Repeat(" ", maxHeldBytes/limit-callOverhead)

		for i, op := range []flowline.Op{flowline.Wait, flowline.Start} {
			first := 1 + 100*i
			for tag := first; tag <= first+limit; tag++ {
				p.send("%d\t%s\t\t{}%s", tag, op, padding)
			}
			p.want(fmt.Sprint(first+limit, "\tproblem\t"), `"kind":"busy"`)
		}
		p.wantReportAnswered()

		p.send("1\tabandon")
		p.want("1\tok\t")
		p.send("1\twait\t1\t{}")
		p.want("1\tok\t")
	})
}

func TestStoppingInstanceAnswersOpenCalls(t *testing.T) {
	withStream(t, func(p *program) {
		p.send("1\tstart\t\t{}")
		synctest.Wait()

		p.stopInstance()
		p.want("1\tproblem\t", `"kind":"unavailable"`)
		p.wantEnd()
	})
}

func TestIdleStreamIsClosed(t *testing.T) {
	withStream(t, func(p *program) {
		p.send("1\twait\t25000\t{}")
		p.want("1\tok\t")

		idleSince := time.Now()
		p.wantEnd()
		if idle := time.Since(idleSince); idle != admin.IdleTimeout {
			p.t.Errorf("the stream was closed after %v, want %v", idle, admin.IdleTimeout)
		}
	})
}

func TestProgramThatStopsReadingLosesItsStream(t *testing.T) {
	withStream(t, func(p *program) {
		p.send("1\twork\t\t" + `{"workflows":[{"name":"w"}]}`)
		time.Sleep(apihttp.WriteTimeout + time.Second)
		p.wantEnd()
	})
}
