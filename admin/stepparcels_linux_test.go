package admin

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/interlok-ha/interlok-ha/internal/delivery"
)

// parcelSteps notes which parcels each fence begins, and refuses those of the producer "store".
type parcelSteps struct {
	gatedSteps
	commits []string
}

func (p *parcelSteps) Report(ctx context.Context, steps []Step) (StepsAnswer, error) {
	if st := steps[0]; st.Stamp != "" {
		p.commits = append(p.commits, fmt.Sprint(st.Step, " ", st.Stamp, delivery.MoreParcels(ctx)))
		if st.Step == "store" {
			return StepsAnswer{}, &Error{Kind: KindNoReplica}
		}
	}
	return p.gatedSteps.Report(ctx, steps)
}

func TestWaitingParcelsShareTheOutcomeOfOneCommit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := &parcelSteps{gatedSteps: gatedSteps{commit: make(chan struct{}), entered: make(chan struct{}, 1)}}
		reports := []struct{ flags, phase, step, parcel, answer string }{
			{"wf", "started", "slow", "", "60000"},
			{"wf", "started", "mail", "a", "60000"},
			{"wf", "started", "store", "b", "no-replica"},
			{"wf", "started", "mail", "c", "60000"},
			{"", "completed", "mail", "", "0"},
			{"wf", "started", "store", "d", "no-replica"},
			{"wf", "started", "mail", "e", "60000"},
		}
		var lines strings.Builder
		for i, r := range reports {
			fmt.Fprintf(&lines, `%d %s "producer" %q "m" %q "" "" %q `+"\n", i+1, r.flags, r.phase, r.step, r.parcel)
		}
		s := piped(t, p)
		s.exchange(lines.String()+`99 w "workflow" "started" "other" "orders" "" "" "" `+"\n", "99", "\t0\n")
		synctest.Wait()
		close(p.commit)
		for i, r := range reports {
			answer, err := s.in.ReadString('\n')
			if !strings.HasPrefix(answer, fmt.Sprint(i+1, "\t")) || !strings.Contains(answer, r.answer) {
				t.Fatalf("%+v has the answer %q, %v", r, answer, err)
			}
		}
		if want := []string{"mail a[c]", "store b[d]", "mail e[]"}; !slices.Equal(p.commits, want) {
			t.Errorf("the commits are %q, want %q", p.commits, want)
		}
	})
}
