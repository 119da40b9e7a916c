package life

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/adminclient"
	"github.com/interlok-ha/interlok-ha/internal/host/boottime"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/test/apitest"
)

// smallCache is the number of entries with the option evicts. The service needs minutes to write that many.
const smallCache = 2000

// writeAndRemove puts an entry and removes it. Nobody writes its key again.
func (w *worker) writeAndRemove(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	key := unique()
	if w.put(ctx, key, []byte(key)) != nil {
		return
	}
	if w.api.CacheRemove(ctx, admin.DefaultCache, key, false, writeTimeout) == nil {
		w.say("removed", key)
	}
}

// repair cuts a host off in the middle of its work, and switches it off. It returns once the others have finished and
// evicted its runs, and have removed an entry that it has in flight.
func (l *life) repair(h *host) {
	ctx, key := context.Background(), unique()
	l.note("%s goes to repair", h.name)
	l.disturbed, h.shaky = true, true
	reconnect := cut(true, true)(l, h)
	_ = h.api().CachePut(ctx, admin.DefaultCache, key, []byte(key), true, l.lease/2) // it cannot be committed
	release := l.cutPower(h)
	reconnect()
	l.judgeKept(false) // waits for the runs to end, and audits the entries before they are evicted

	l.onMaster(func(api *adminclient.Client) error {
		if err := api.CachePut(ctx, admin.DefaultCache, key, []byte(key), false, writeTimeout); err != nil {
			return err
		}
		return api.CacheRemove(ctx, admin.DefaultCache, key, false, writeTimeout)
	})
	l.journal.markGone(key)
	l.evictEndedRuns()
	l.move("%s returns from repair", h.name)
	release()
}

// evictEndedRuns fills the cache with finished messages, until it lacks all runs that have ended so far.
func (l *life) evictEndedRuns() {
	ctx, ended := context.Background(), l.journal.endedRuns()
	l.onMaster(func(api *adminclient.Client) error {
		var steps []admin.Step
		for i := range smallCache {
			name := []string{"orders", "ticks"}[i%2] // eviction spares the newest of each workflow
			begin := admin.Step{ID: unique(), Kind: admin.StepWorkflow, Step: name, Phase: admin.StepStarted}
			end := begin
			end.Phase = admin.StepCompleted
			steps = append(steps, begin, end)
		}
		for batch := range slices.Chunk(steps, 200) {
			if _, err := apitest.Report(ctx, api, writeTimeout, batch...); err != nil {
				return err
			}
		}
		var export bytes.Buffer
		if err := api.CacheExport(ctx, admin.DefaultCache, &export); err != nil {
			return err
		}
		has := exportedKeys(export.Bytes())
		for _, key := range ended {
			if has[key] {
				return fmt.Errorf("the finished run %s is not evicted", key)
			}
		}
		return nil
	})
	l.note("%d finished runs are evicted", len(ended))
	l.journal.forget()
	l.journal.markGone(ended...)
}

// onMaster repeats a request until a master has carried it out.
func (l *life) onMaster(request func(*adminclient.Client) error) {
	l.await("back", func() string {
		m := l.master()
		if m == nil {
			return "there is no master"
		}
		err := request(m.api())
		return unless(err == nil, "on %s: %v", m.name, err)
	})
}

// judgeGone checks that no removed entry and no evicted run is among the keys that a master had at some time.
func (l *life) judgeGone(has map[string]bool, at time.Duration) {
	forgets := l.mayLose || l.discards || l.hasAny("async volatile")
	promised := l.quorum > 0 && !forgets
	if keys := l.journal.takeReturned(has, at); promised && len(keys) > 0 {
		l.fail("gone", "these entries were removed, or finished and evicted, and have returned: %v", keys)
	}
}

// endedRuns returns the keys of the runs that have ended.
func (j *journal) endedRuns() (keys []string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	for name := range j.progress.ended {
		keys = append(keys, codec.RunPrefix+name)
	}
	return keys
}

func (j *journal) markGone(keys ...string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	for _, key := range keys {
		j.gone[key] = boottime.Now()
	}
}

// takeReturned returns the keys that a master had at some time although they were gone before, and forgets them.
func (j *journal) takeReturned(has map[string]bool, at time.Duration) (keys []string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	for _, key := range names(j.gone) {
		if j.gone[key] < at && has[key] {
			keys = append(keys, key)
			delete(j.gone, key)
		}
	}
	return keys
}

func TestReturnedEntriesAreReportedOnce(t *testing.T) {
	j := newJournal()
	for _, line := range []string{"1 removed absent", "2 removed back", "99 removed later"} {
		j.record(&run{}, strings.Fields(line))
	}
	has := map[string]bool{"back": true, "later": true, "other": true}
	for _, want := range []string{"back", ""} {
		if got := strings.Join(j.takeReturned(has, 50), " "); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
