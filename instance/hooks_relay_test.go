package instance

import (
	"context"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/interlok-ha/interlok-ha/admin"
	"github.com/interlok-ha/interlok-ha/internal/report"
	"github.com/interlok-ha/interlok-ha/test/system"
)

// relay sends the reports of TestHooksModel through a real socket. Client and server run outside the bubble, where
// they cannot hold up its clock, and the step that arrives is recorded inside it.
type relay struct {
	sends    chan func() error
	sent     chan error
	arrived  chan []admin.Step
	recorded chan recorded

	http   *admin.Client
	stream *report.Reporter
}

type recorded struct {
	admin.StepsAnswer
	err error
}

// newRelay returns nil where programs cannot report.
func newRelay(t *testing.T) *relay {
	if runtime.GOOS == "windows" {
		return nil
	}
	dir := system.SocketDir(t)
	socket := filepath.Join(dir, "s")
	r := &relay{
		sends: make(chan func() error), sent: make(chan error),
		arrived: make(chan []admin.Step), recorded: make(chan recorded),
		http: admin.NewClient(socket), stream: report.New(socket),
	}
	server, err := admin.New(admin.Config{Node: struct{ admin.Node }{}, Steps: r, SocketPath: socket})
	if err != nil {
		t.Fatal(err)
	}
	ran := make(chan error, 1)
	go func() { ran <- server.Run(t.Context()) }()
	select {
	case <-server.Ready():
	case err := <-ran:
		t.Fatal(err)
	}
	go func() {
		for send := range r.sends {
			r.sent <- send()
		}
	}()
	t.Cleanup(func() {
		close(r.sends)
		<-ran
	})
	return r
}

// Report implements [admin.Steps].
func (r *relay) Report(_ context.Context, list []admin.Step) (admin.StepsAnswer, error) {
	r.arrived <- list
	answer := <-r.recorded
	return answer.StepsAnswer, answer.err
}

// send reports a step to the tracker, and returns the error that the program gets.
func (r *relay) send(to admin.Steps, st admin.Step, streamed bool) error {
	r.sends <- func() error {
		e := report.Event{ID: st.ID, Kind: st.Kind, Step: st.Step, Phase: st.Phase}
		switch {
		case !streamed:
			_, err := r.http.Report(context.Background(), 0, st)
			return err
		case !st.Fence:
			return r.stream.Send(e)()
		}
		permit, _, err := r.stream.Fence(context.Background(), e)
		if err == nil {
			permit.Stop()
		}
		return err
	}
	for {
		select {
		case list := <-r.arrived:
			a, err := to.Report(context.Background(), list)
			r.recorded <- recorded{a, err}
		case err := <-r.sent:
			return err
		}
	}
}

// report sends a step of a program, whose seed chooses between HTTP and the stream. While a fence waits, the relay may
// be busy with that fence.
func (w *hooksWorld) report(st admin.Step) error {
	if w.relay == nil || w.asking {
		_, err := w.master.steps.Report(context.Background(), []admin.Step{st})
		return err
	}
	return w.relay.send(w.master.steps, st, w.seed%2 == 0)
}
