package messages

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
	"github.com/interlok-ha/interlok-ha/profiler"
)

// timedSteps returns the steps of a message's story on the slave that have a time, and checks that none begins before
// the one before has ended.
func (m *master) timedSteps(id string) (names []string, steps []admin.MessageEvent) {
	m.t.Helper()
	d, err := m.both()[1].Show(m.t.Context(), admin.MessageRef{ID: id}, false)
	m.must(err)

	var free time.Time
	for _, e := range d.Story {
		if e.Step == "" || e.Time == nil {
			continue
		}
		if e.Time.Before(free) {
			m.t.Errorf("%s begins at %v, before the previous step ends at %v", e.Step, e.Time.Time, free)
		}

		free = e.Time.Add(time.Duration(e.TookUs) * time.Microsecond)
		names = append(names, fmt.Sprint(e.Attempt, " ", e.Step, " ", e.Type))
		steps = append(steps, e)
	}
	return names, steps
}

func TestStepsOfADeliveryHaveTheirTimesThroughATakeover(t *testing.T) {
	m := newMaster(t)
	deliver := func(shipment error) {
		_ = m.profiler.Workflow("orders").Deliver(t.Context(), "o-1", func(ctx context.Context) error {
			m.must(m.profiler.Service("check").Do(ctx, "", func(context.Context) error {
				time.Sleep(3 * time.Millisecond)
				return nil
			}))
			m.must(m.effect(ctx, "charge", nil))
			return m.effect(ctx, "ship", shipment)
		})
	}
	deliver(errCutOff)
	deliver(nil)

	names, steps := m.timedSteps("o-1")
	want := []string{
		"1 check completed", "1 charge completed", "1 ship in-doubt",
		"2 check completed", "2 ship completed",
	}
	if !slices.Equal(names, want) || steps[0].TookUs < 3000 || steps[2].TookUs == 0 || steps[4].TookUs == 0 {
		t.Errorf("the timed steps are %q, want %q with their durations: %+v", names, want, steps)
	}
}

func TestStepsOfOneBatchFollowEachOther(t *testing.T) {
	m := newMaster(t)
	ended := func(kind, name string, tookUs int64) admin.Step {
		return admin.Step{ID: "m1", Kind: kind, Step: name, Phase: admin.StepCompleted, TookUs: &tookUs}
	}
	_, err := m.steps.Report(t.Context(), []admin.Step{
		{ID: "m1", Kind: admin.StepWorkflow, Step: "relay", Phase: admin.StepStarted},
		ended(admin.StepService, "read", 40_000),
		ended(admin.StepProducer, "publish", 7000),
		ended(admin.StepWorkflow, "relay", 50_000),
	})
	m.must(err)

	names, steps := m.timedSteps("m1")
	want := []string{"1 read completed", "1 publish completed"}
	if !slices.Equal(names, want) || steps[0].TookUs != 40_000 || steps[1].TookUs != 7000 {
		t.Errorf("the timed steps are %q, want %q with their durations: %+v", names, want, steps)
	}
}

func TestOnlySoManyStepsAreTimed(t *testing.T) {
	m := newMaster(t)
	m.must(m.profiler.Workflow("orders").Deliver(t.Context(), "o-1", func(ctx context.Context) error {
		for i := range record.MaxTimings + 8 {
			m.must(m.effect(ctx, fmt.Sprint("e", i), nil))
		}
		return nil
	}))

	if names, _ := m.timedSteps("o-1"); len(names) != record.MaxTimings-1 {
		t.Errorf("%d steps are timed, want %d, which leaves room for a running one", len(names), record.MaxTimings-1)
	}
	if p := m.wantListed(admin.MessageQuery{Step: "e1", SlowerThanUs: time.Hour.Microseconds()}); p.TimesMissing != 1 {
		t.Errorf("%d messages lack their times, want 1", p.TimesMissing)
	}
}

func TestLabelsSelectMessagesAndSearchIgnoresThem(t *testing.T) {
	m := newMaster(t)
	_ = m.profiler.Workflow("orders").Deliver(t.Context(), "delivered", func(ctx context.Context) error {
		profiler.Label(ctx, "order", "41")
		profiler.Label(ctx, "order", "42")
		profiler.Label(ctx, "long", strings.Repeat("x", record.MaxLabelText+1))
		for i := range record.MaxLabels {
			profiler.Label(ctx, fmt.Sprint(i), "")
		}
		return errors.Join(m.effect(ctx, "charge", nil), io.EOF)
	})
	m.order("delivered", nil)
	m.must(m.profiler.Workflow("relay").Do(t.Context(), "wrapped", func(ctx context.Context) error {
		profiler.Label(ctx, "order", "42")
		return nil
	}))
	for id, order := range map[string]string{"reported": "42", "other": "420"} {
		end := admin.Step{ID: id, Kind: admin.StepWorkflow, Step: "relay", Phase: admin.StepCompleted}
		end.Labels = map[string]string{"order": order}
		m.reportStep(end)
	}

	for _, a := range m.both() {
		labels := map[string][]string{}
		for _, found := range a.List(t.Context(), admin.MessageQuery{Label: "order=42", Limit: 10}).Messages {
			labels[found.ID] = slices.Sorted(maps.Keys(*found.Labels))
		}
		const want = "map[delivered:[0 1 2 3 4 5 6 order] reported:[order] wrapped:[order]]"
		if got := fmt.Sprint(labels); got != want {
			t.Errorf("the label selects %s, want %s", got, want)
		}

		if n := a.List(t.Context(), admin.MessageQuery{Search: "42", Deep: true, Limit: 10}).Matches; n != 0 {
			t.Errorf("the search finds %d messages by their labels, want none", n)
		}
	}
}
