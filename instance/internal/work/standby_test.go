package work

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"

	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/adminserver"
	"github.com/interlok-ha/interlok-ha/internal/service/workload"
)

// waitingKeeper runs a command that never gets the permission to work.
type waitingKeeper struct {
	Process
	pid  int
	done <-chan struct{}
}

func (k waitingKeeper) Runs(pid int) bool      { return pid == k.pid }
func (k waitingKeeper) Done() <-chan struct{}  { return k.done }
func (waitingKeeper) Bounded() <-chan struct{} { return nil }
func (waitingKeeper) Result() workload.Result  { return workload.Result{Cause: workload.CauseStopped} }

// On a busy machine, the first request of a command can arrive before the launch of its keeper has returned.
func TestCommandIsKnownDuringItsLaunch(t *testing.T) {
	const own, stranger = 100, 101
	for _, pid := range []int{own, adminserver.CommandPID, stranger} {
		synctest.Test(t, func(t *testing.T) {
			s := &config.Settings{Name: "a"}
			s.Workload.Standby = config.StandbyWarm
			sup, err := workload.NewSupervisor(usualPolicy)
			if err != nil {
				t.Fatal(err)
			}
			w, launched := newCommand(alone(s), sup, sup), make(chan struct{})
			w.launch = func(workload.Config, workload.Reign) (Process, error) {
				<-launched
				return waitingKeeper{pid: own, done: t.Context().Done()}, nil
			}
			w.Maintain(0)

			ctx, cancel := context.WithCancel(t.Context())
			var waited, declared error
			go func() { _, waited = w.Wait(ctx, pid) }()
			go func() { declared = w.Declare(pid, admin.Declaration{State: admin.DeclaredStarting}) }()
			synctest.Wait()
			close(launched)
			synctest.Wait()
			cancel()
			synctest.Wait()

			ok := errors.Is(waited, context.Canceled) && declared == nil
			if pid == stranger {
				ok = admin.KindOf(waited) == admin.KindRefused && admin.KindOf(declared) == admin.KindRefused
			}
			if !ok {
				t.Errorf("pid %d: Wait returns %v, and Declare returns %v", pid, waited, declared)
			}
		})
	}
}
