//go:build linux

package compat

import (
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/test/lab"
)

// changedWaits are the runs of the program waits that are in a wait when the second release comes.
var changedWaits = []string{
	"longer", "shorter", "computed", "renamed", "endless", "hurried", "widened", "many", "added",
}

func (r *trial) startRun(workflow, id string) { r.do("messages", "start", workflow, id, "0") }

// sendSignal sends a signal to a run of the workflow orders. Its value is its name.
func (r *trial) sendSignal(id, name string) {
	r.do("messages", "send", "--workflow", "orders", id, name, strconv.Quote(name))
}

func deadlineOf(m admin.Message) time.Time {
	if m.Wakes == nil {
		return time.Time{}
	}
	return m.Wakes.Time
}

// startWaits starts the runs of changedWaits, and returns them once they wait.
func (r *trial) startWaits() map[string]admin.Message {
	for _, id := range changedWaits {
		r.startRun("orders", id)
	}
	return r.awaitWaits(nil)
}

// wakeWaits makes the present code resume the waiting runs, and returns them once they wait again.
func (r *trial) wakeWaits(before map[string]admin.Message) map[string]admin.Message {
	for _, id := range changedWaits {
		r.sendSignal(id, "unawaited")
	}
	return r.awaitWaits(before)
}

// awaitWaits returns the runs of changedWaits once each waits, and has had more attempts than before.
func (r *trial) awaitWaits(before map[string]admin.Message) map[string]admin.Message {
	waiting := map[string]admin.Message{}
	lab.Wait(r.t, "the waits of all runs", time.Minute, func() bool {
		for _, m := range r.messages("?phase=waiting") {
			if m.Workflow == "orders" && m.Attempts > before[m.ID].Attempts {
				waiting[m.ID] = m
			}
		}
		return len(waiting) == len(changedWaits)
	})
	return waiting
}

// endWaits sends the signals for which the second release waits, and waits for the end of the runs.
func (r *trial) endWaits() {
	for _, id := range changedWaits {
		if slices.Contains([]string{"renamed", "endless", "hurried", "added"}, id) {
			r.sendSignal(id, "settled")
		}
		if !slices.Contains([]string{"renamed", "endless", "hurried"}, id) {
			r.sendSignal(id, "paid")
		}
	}
	r.awaitEnd(changedWaits...)
}

// The release begins the runs, and today's instance resumes them with changed code. Then either of them finishes.
func TestWaitsGoOnAcrossReleases(t *testing.T) {
	released := releasedProgram(t)
	command := []string{userProgram{name: "waits"}.build(t, releasedSource(t), released)}
	t.Parallel()

	for name, last := range map[string]string{"today finishes": lab.Binary(), "the release finishes": released} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newTrial(t, released, command)
			r.start()
			begun := r.startWaits()
			r.startRun("prices", "held")
			r.do("messages", "send", "held", "cents", `"15"`)
			r.awaitEnd("held")

			r.create("second-release")
			r.binary = lab.Binary()
			r.restart(syscall.SIGTERM)
			resumed := r.wakeWaits(begun)
			if got := time.Until(deadlineOf(resumed["added"])); got <= time.Hour {
				t.Errorf("the added wait ends in %v, want its own two hours", got)
			}

			r.do("messages", "send", "held", "cents", "16")
			r.do("messages", "retry", "held")
			lab.Wait(t, "the skipped signal", time.Minute, func() bool {
				return strings.Contains(r.do("messages", "show", "held"), "signal, skipped")
			})

			r.binary = last
			r.restart(syscall.SIGTERM)
			for id, m := range r.wakeWaits(resumed) {
				if got, want := deadlineOf(m), deadlineOf(resumed[id]); !got.Equal(want) {
					t.Errorf("the wait of %s ends at %v, want %v", id, got, want)
				}
			}

			r.do("messages", "send", "held", "released")
			r.await("prices/held/announce#1 16", 1)
			r.endWaits()
			if got, want := r.count("orders/"), len(changedWaits)+1; got != want {
				t.Errorf("the runs have announced %d signals, want %d: %q", got, want, r.printed())
			}
		})
	}
}
