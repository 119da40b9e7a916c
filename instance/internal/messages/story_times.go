package messages

import (
	"slices"
	"time"

	"github.com/interlok-ha/interlok-ha/instance/internal/messages/kinds"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// timedAct is a step or an effect of an attempt. Its timing is zero if the trace lacks it.
type timedAct struct {
	record.Act
	timing record.Timing
}

// began returns when the act began, or nil if that is not known.
func (a *timedAct) began() *admin.Time {
	if kinds.TimeOf(a.timing.Began/1000) == nil {
		return nil
	}
	return &admin.Time{Time: time.UnixMicro(a.timing.Began).UTC()}
}

// timedActs merges the two lists of an attempt's steps. The story has the errors and the skipped effects, and the trace
// has the times and the services that have completed. isWhole says that the trace has all steps that have run.
func timedActs(a *record.Attempt, timings []record.Timing) (all []timedAct, isWhole bool) {
	rest := slices.Clone(a.Acts)
	for len(rest) > 0 && rest[0].Outcome == record.Skipped {
		all = append(all, timedAct{Act: rest[0]})
		rest = rest[1:]
	}

	count := 0
	for _, t := range timings {
		if t.Attempt != a.Number {
			continue
		}
		count++

		// The story has no outcome for an effect whose result was not stored.
		isSame := func(act record.Act) bool { return act.Name == t.Name && act.ID == t.ID }
		i := slices.IndexFunc(rest, func(act record.Act) bool { return isSame(act) && act.Outcome == t.Outcome })
		if i < 0 {
			i = slices.IndexFunc(rest, func(act record.Act) bool { return isSame(act) && !act.IsStep })
		}

		act := record.Act{Name: t.Name, ID: t.ID, Outcome: t.Outcome}
		if i >= 0 {
			act = rest[i]
			rest = slices.Delete(rest, i, i+1)
		}
		all = append(all, timedAct{act, t})
	}

	for _, act := range rest {
		all = append(all, timedAct{Act: act})
	}
	return all, count > 0 && len(rest) == 0 && len(timings) < record.AllTimings
}

// labelsOf returns the labels of a message as the API has them.
func labelsOf(m *kinds.Entry) *map[string]string {
	labels := m.Labels()
	if labels == nil {
		return nil
	}

	byName := map[string]string{}
	for _, l := range labels {
		byName[l.Name] = l.Value
	}
	return &byName
}
