package flowserver

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
)

// oneEndedRun is an engine in which only the run "ended" has ended.
type oneEndedRun struct{ flowapi.Engine }

func (oneEndedRun) Wait(ctx context.Context, r flowapi.Run) (flowapi.Outcome, error) {
	if r.ID == "ended" {
		return flowapi.Outcome{State: flowapi.Done}, nil
	}
	<-ctx.Done()
	return flowapi.Outcome{State: flowapi.Running}, nil
}

func TestWaitHoldsNoStreamOfACrowdedListener(t *testing.T) {
	for _, tt := range []struct {
		streams  int
		id, want string
	}{
		{crowdedStreams, "open", `"state":"running"`},
		{crowdedStreams + 1, "open", `"kind":"busy"`},
		{crowdedStreams + 1, "ended", `"state":"done"`},
	} {
		synctest.Test(t, func(t *testing.T) {
			cfg := &Config{Engine: oneEndedRun{}}
			cfg.withUpgrade(nil)
			holdSlot := func() (any, error) { return <-t.Context().Done(), nil }
			for range tt.streams {
				go func() { _, _ = cfg.upgrades.Do(t.Context(), holdSlot) }()
			}
			synctest.Wait()

			ours, theirs := net.Pipe()
			defer ours.Close()
			go serveStream(t.Context(), cfg, theirs, theirs)

			_, _ = fmt.Fprintf(ours, "1\twait\t4000\t{\"id\":%q}\n", tt.id) // The read fails too.
			got, err := bufio.NewReader(ours).ReadString('\n')
			if !strings.Contains(got, tt.want) {
				t.Errorf("%d streams, run %s: got %q (%v), want %s", tt.streams, tt.id, got, err, tt.want)
			}
		})
	}
}
