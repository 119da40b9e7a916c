//go:build linux

package compat

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/admin"
	"github.com/interlok-ha/interlok-ha/test/lab"
	"github.com/interlok-ha/interlok-ha/test/system"
)

// Each version's instance gets the calls source, exhausted, work and work-end from the other version's program, and
// reads the loose ends that the other has stored.
func TestCallsOfAdaptersAcrossRelease060(t *testing.T) {
	system.Test(t)
	// Without the call work-end, a stop would take longer than the trial waits.
	p := userProgram{name: "adapter", settings: []string{"failover.workload.stop.timeout=5m", "failover.alone.wait=0"}}
	old, now := programOf(t, release060), lab.Binary()
	programUnder := map[string]string{
		old: p.build(t, must(filepath.Abs("../..")), now),
		now: p.build(t, sourceOf(t, release060), old),
	}
	t.Parallel()
	r := newTrial(t, p, old, []string{""})
	for term, binary := range []string{old, now, old} {
		r.binary, r.command[len(r.command)-1] = binary, programUnder[binary]
		r.start()
		r.post("/exhaust", fmt.Sprint("o-", term))
		lab.Wait(t, "all exhausted messages", time.Minute, func() bool {
			return len(r.messages("?state=unfinished")) == 2*(term+1)
		})
		for _, m := range r.messages("?state=unfinished") {
			if shown := r.do("messages", "show", m.ID); !strings.Contains(shown, "the carrier is down") {
				t.Errorf("term %d: the message lacks its error:\n%s", term, shown)
			}
		}
		if *all && term < 2 { // The status names a source only after a minute.
			lab.Wait(t, "the absent stream in the status", 2*time.Minute, func() bool {
				status := get(t, r.cluster.Socket("a"), "/v1/status")
				return strings.Contains(status, "broker.invalid:4222") && strings.Contains(status, "does not exist yet")
			})
		}

		leave := r.postAndLeave("/keyless", "")
		r.await("waiting for the stop", term+1)
		r.end(syscall.SIGTERM)
		if leave(); r.count("the stop has waited") != term+1 {
			t.Fatalf("term %d: the stop has cut off a request without a key", term)
		}
	}
}

// Each version reads the field report in the answer of the other, and finds only the difference that there is.
func TestSettingsAreComparedWithRelease060(t *testing.T) {
	old := programOf(t, release060)
	t.Parallel()
	const setting = "failover.cache.max.entries"
	f := newFleet(t, 2)
	f.start(old, "a")
	f.running["b"] = f.Run(lab.Run{Name: "b", Set: []string{setting + "=77"}})
	for _, i := range f.running {
		i.WaitStatus("a difference in "+setting, time.Minute, func(s admin.Status) bool {
			return s.Comparison != nil && slices.Equal(s.Comparison.Differing, []string{setting})
		})
	}
}
