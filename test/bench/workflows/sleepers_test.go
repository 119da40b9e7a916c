//go:build linux

package workflows

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/flow"
	"github.com/interlok-ha/interlok-ha/test/lab"
)

// sleeps sleeps for a day. If its input names a file, it has a step instead that writes the file and stays open.
var sleeps = flow.Define("sleeps", func(ctx context.Context, file string) (int, error) {
	if file == "" {
		return 0, flow.Sleep(ctx, 24*time.Hour)
	}
	return flow.Step(ctx, "open", func(ctx context.Context) (int, error) {
		if err := os.WriteFile(file, nil, 0o600); err != nil {
			return 0, err
		}
		<-ctx.Done()
		return 0, ctx.Err()
	})
})

// startSleepers starts the sleeping runs. The run with the open step comes last, so that its step begins after them.
func (l load) startSleepers() error {
	errs := make([]error, l.Callers)
	var callers sync.WaitGroup
	for i := range errs {
		callers.Go(func() {
			for n := i; n < l.Sleepers && errs[i] == nil; n += l.Callers {
				errs[i] = sleeps.Start(context.Background(), rand.Text(), "")
			}
		})
	}
	callers.Wait()
	return errors.Join(append(errs, sleeps.Start(context.Background(), "open", l.StepFile))...)
}

// awaitStep returns when the open step began, and removes its file for the next time.
func awaitStep(t *testing.T, file string) time.Time {
	var info os.FileInfo
	lab.Wait(t, "the open step", 2*time.Minute, func() bool {
		info, _ = os.Stat(file)
		return info != nil && os.Remove(file) == nil
	})
	return info.ModTime()
}

// idleShare returns the percentage of a core that an instance uses without a load.
func (i *instance) idleShare(t *testing.T) string {
	const settle, watch = 5 * time.Second, 10 * time.Second // a new master first reads the sleeping runs
	time.Sleep(settle)
	l := load{For: watch}
	if *profile != "" {
		l.Profile = filepath.Join(*profile, fmt.Sprintf("idle-%d.pprof", i.Pid))
	}
	r := i.play(t, l)
	return fmt.Sprintf("%.1f", 100*r.CPU.Seconds()/watch.Seconds())
}

// measureSleepers freezes the master, because the others notice a killed one before its lease has ended.
func measureSleepers(t *testing.T) {
	l := load{Callers: 64, Sleepers: 100_000, StepFile: filepath.Join(t.TempDir(), "step")}
	c := startCluster(t, fmt.Sprint("failover.cache.max.in.flight=", 2*l.Sleepers))
	c.master(t).play(t, l)
	awaitStep(t, l.StepFile)
	old := c.master(t)
	before := old.idleShare(t)
	frozen := time.Now()
	if err := old.Signal(syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	resumed := awaitStep(t, l.StepFile).Sub(frozen)
	after := slices.DeleteFunc(c, func(i *instance) bool { return i == old }).master(t).idleShare(t)

	head(fmt.Sprintf("with %d sleeping runs", l.Sleepers), "measured once")
	row("idle master, % of a core", before)
	row("idle master after a takeover, % of a core", after)
	row(fmt.Sprintf("from a frozen master to its open step on the successor, s (the lease is %v)", lease),
		fmt.Sprintf("%.2f", resumed.Seconds()))
}
