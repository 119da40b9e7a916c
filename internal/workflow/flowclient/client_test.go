//go:build unix

package flowclient

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowline"
)

// instanceEnd is the end of a stream at which a test plays the instance.
type instanceEnd struct {
	net.Conn
	t     *testing.T
	lines *bufio.Reader
}

// newFlowPair returns a client, and a channel with each stream that it opens.
func newFlowPair(t *testing.T) (*Client, <-chan instanceEnd) {
	dir, err := os.MkdirTemp("", "flow") //nolint:usetesting // The path of t.TempDir can be too long for a socket.
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })

	path := filepath.Join(dir, "s")
	listener, err := net.Listen("unix", path)
	if err != nil {
		t.Fatal(err)
	}

	streams := make(chan instanceEnd, 9)
	server := http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		admin.AnnounceRelease(w.Header())
		if r.Header.Get("Upgrade") == flowline.Protocol {
			conn, buffered, _ := http.NewResponseController(w).Hijack()
			context.AfterFunc(t.Context(), func() { conn.Close() })
			fmt.Fprintf(conn, "HTTP/1.1 101 OK\r\nConnection: Upgrade\r\nUpgrade: %s\r\n\r\n", flowline.Protocol)
			streams <- instanceEnd{conn, t, buffered.Reader}
		}
	})}
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(func() { server.Close() })
	return New(path), streams
}

// want fails unless the next line has the given beginning. It returns the line.
func (e instanceEnd) want(beginning string) string {
	e.t.Helper()
	line, err := e.lines.ReadString('\n')
	if !strings.HasPrefix(line, beginning) {
		e.t.Fatalf("the line is %.200q (%v), want %q", line, err, beginning)
	}
	return line
}

func (e instanceEnd) answer(line string) { fmt.Fprintln(e, line) }

// inBackground returns the channel for the error of a call.
func inBackground(call func() error) <-chan error {
	ended := make(chan error, 1)
	go func() { ended <- call() }()
	return ended
}

func TestFlowCallsShareAStreamAndEndInAnyOrder(t *testing.T) {
	c, streams := newFlowPair(t)
	large := json.RawMessage(`"` + strings.Repeat("<", flowapi.MaxValue-2) + `"`)

	var outcome flowapi.Outcome
	waited := inBackground(func() (err error) {
		outcome, err = c.Wait(t.Context(), flowapi.Run{})
		return err
	})
	instance := <-streams
	instance.want("1\twait\t5000\t")

	started := inBackground(func() error { return c.Start(t.Context(), flowapi.Run{Input: large}) })
	if line := instance.want("2\tstart\t30000\t"); !strings.Contains(line, string(large)+`,"form":"given"`) {
		t.Errorf("the start has %d bytes, want the input without escapes, and its form", len(line))
	}
	instance.answer("2\tproblem\t" + `{"kind":"busy"}`)
	instance.want("3\tstart\t")
	instance.answer("3\tproblem\t" + `{"kind":"differs"}`)
	if err := <-started; admin.KindOf(err) != admin.KindDiffers {
		t.Errorf("Start has returned %v, want the problem of its second try", err)
	}

	instance.answer("1\tok\t" + `{"state":"done","result":` + string(large) + "}")
	if err := <-waited; err != nil || string(outcome.Result) != string(large) {
		t.Errorf("Wait has returned %d bytes (%v), want %d", len(outcome.Result), err, len(large))
	}
}

func TestFlowCallEndsWithItsContextWhileTheSocketIsFull(t *testing.T) {
	c, streams := newFlowPair(t)
	ctx, cancel := context.WithCancel(t.Context())
	input := json.RawMessage(`"` + strings.Repeat("x", flowline.MaxCall/2) + `"`)
	started := inBackground(func() error { return c.Start(ctx, flowapi.Run{Input: input}) })

	instance := <-streams
	_, _ = instance.lines.Peek(1)
	cancel()
	if err := <-started; !errors.Is(err, context.Canceled) {
		t.Errorf("Start has returned %v, want the error of its context", err)
	}

	instance.want("1\tstart\t")
	instance.want("1\tabandon")
}

func TestFlowCallIsRepeatedOnceIfItsStreamEnds(t *testing.T) {
	c, streams := newFlowPair(t)
	sent := inBackground(func() error { return c.Send(t.Context(), flowapi.Signal{}) })

	for range 2 {
		instance := <-streams
		instance.want("1\tsend\t")
		instance.Close()
	}
	if err := <-sent; admin.KindOf(err) != admin.KindNotReached {
		t.Errorf("Send has returned %v, want the kind %s", err, admin.KindNotReached)
	}
}

func TestWorkCanReportFromItsTasksAndIsNotRepeatedAfterOne(t *testing.T) {
	c, streams := newFlowPair(t)
	worked := inBackground(func() error {
		work := flowapi.Work{Workflows: []flowapi.Workflow{{Name: "w", Ordered: true}}}
		return c.Work(t.Context(), work, func(task flowapi.Task) error {
			_, err := c.Report(t.Context(), flowapi.Report{Attempt: task.Attempt})
			return err
		})
	})

	instance := <-streams
	instance.want("1\twork\t\t" + `{"workflows":[{"name":"w","ordered":true}]}`)
	instance.answer("1\ttask\t" + `{"attempt":"a"}`)
	instance.answer("1\ttask\t" + `{"attempt":"b"}`)
	instance.want("2\treport\t\t" + `{"attempt":"a"`)
	instance.answer("2\tok\t{}")
	instance.want("3\treport\t\t" + `{"attempt":"b"`)
	instance.answer("3\tok\t{}")

	instance.Close()
	if err := <-worked; !errors.Is(err, errCutOff) {
		t.Errorf("Work has returned %v, want %v", err, errCutOff)
	}
}
