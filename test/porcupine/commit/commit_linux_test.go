package commit

import (
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/interlok-ha/interlok-ha/internal/admin"
)

var (
	faults = flag.Int("faults", 0, "number of faults, shared among the set-ups; 0 skips the tests that need root")
	seed   = flag.Uint64("seed", 1, "seed of the faults")
	lease  time.Duration

	switchovers = flag.Int("switchovers", 0, "number of disturbed switchovers in each of two clusters; 0 skips them")
)

var setUps = []setUp{
	{name: "three", copies: 3, quorum: 2},
	{name: "spare", copies: 4, quorum: 2},
	{name: "five", copies: 5, quorum: 3},
	{name: "database", copies: 2, quorum: 2, database: true},
	{name: "no-copy", copies: 2, quorum: 2, noCopy: true},
}

// isolatedVariable is set in the environment of the process that isolate starts.
const isolatedVariable = "COMMIT_TEST_ISOLATED"

func TestMain(m *testing.M) {
	if len(os.Args) > 3 && os.Args[1] == instanceVerb {
		exit(runInstance(os.Args[2], os.Args[3], os.Args[4:]))
	}
	flag.DurationVar(&lease, "lease", 800*time.Millisecond, "the lease; a very busy machine needs a longer one")
	flag.Parse()
	if *faults > 0 || *switchovers > 0 {
		if os.Getenv(isolatedVariable) == "" {
			exit(isolate())
		}
		if err := syscall.Mount("tmpfs", "/run", "tmpfs", 0, "mode=0755"); err != nil {
			exit(fmt.Errorf("mount a private /run: %w", err))
		}
	}
	os.Exit(m.Run())
}

func exit(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	os.Exit(0)
}

// isolate runs the tests in a mount namespace of their own. The disks, sockets and network namespaces below /run
// then vanish with the process, however it ends. All clusters run at once, since they mostly wait.
func isolate() error {
	if os.Geteuid() != 0 {
		return errors.New("-faults and -switchovers make network namespaces and mounts: run them as root")
	}
	self, err := os.Executable()
	if err != nil {
		return err
	}
	cmd := exec.Command(self, append([]string{fmt.Sprint("-test.parallel=", len(setUps)+3)}, os.Args[1:]...)...)
	cmd.Env = append(os.Environ(), isolatedVariable+"=1")
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNS, Pdeathsig: syscall.SIGKILL}
	return cmd.Run()
}

func needFaults(t *testing.T) {
	if *faults == 0 {
		t.Skip("needs root and -faults")
	}
	t.Parallel()
}

func TestNothingAcknowledgedIsLost(t *testing.T) {
	needFaults(t)
	for i, s := range setUps {
		t.Run(s.name, func(t *testing.T) {
			t.Parallel()
			r := &trial{cluster: newCluster(t, s)}
			count := (*faults + len(setUps) - 1) / len(setUps)
			played := 0
			for _, round := range plan(rand.New(rand.NewPCG(*seed, uint64(i))), count) {
				violations := r.play(round)
				played += len(round)
				r.checkWarnings(round)
				if len(violations) > 0 {
					t.Fatalf("after %d faults:\n%s", played, strings.Join(violations, "\n"))
				}
			}
			r.awaitWhole()
			r.checkWarnings(nil)
			r.report(played)
		})
	}
}

// TestCommitInMemoryIsCaught shows that the power cuts and the checks work: without commit on disk, puts are lost.
// A power cut can come just after a periodic sync, so the test has several.
func TestCommitInMemoryIsCaught(t *testing.T) {
	needFaults(t)
	s := setUp{name: "memory", copies: 3, quorum: 2, memory: true}
	r := &trial{cluster: newCluster(t, s)}
	all := slices.IndexFunc(kinds, func(k kind) bool { return k.name == "power cut of all" })
	for range 10 {
		violations := strings.Join(r.play([]fault{{kind: kinds[all]}}), "\n")
		if strings.Contains(violations, "acknowledged puts") && strings.Contains(violations, "not linearizable") {
			return
		}
	}
	t.Error("10 power cuts of all machines did not both lose a put and undo a write to a register")
}

// trial is a cluster under load.
type trial struct {
	*cluster
	load    load
	values  map[string]string // of the registers, at the end of the last round
	warned  []string          // the warnings that were reported already
	slowest time.Duration     // longest time from a healing to an acknowledged write
}

// play plays one round, and returns the violations.
func (r *trial) play(round []fault) (violations []string) {
	if round[0].harmsCopy {
		r.awaitWhole()
	}
	// Of two copies under load, the master's becomes the only one whenever the slave is late, as on a busy machine.
	// So a copy is harmed there only at rest, when the master has had time to return the borrowed vote.
	if round[0].harmsCopy && r.copies == 2 {
		r.awaitRest()
		first := round[0]
		first.pause = 0
		r.inject(first)
		round = round[1:]
	}
	stop := r.load.start(r.t.Context(), r.machines)
	time.Sleep(lease / 2)
	for _, f := range round {
		r.inject(f)
	}
	r.heal()
	healed := time.Now()
	r.await("a master that accepts writes", func(m *machine, _ admin.Status) bool {
		reply, _ := r.load.do(m, m.call, Request{Op: "put", Key: "probe", Value: "probe"})
		return reply.Outcome == done
	})
	r.slowest = max(r.slowest, time.Since(healed))
	stop()

	initial := r.values
	var missing Holdings
	r.await("the audit", func(m *machine, _ admin.Status) (ok bool) {
		r.values, missing, ok = r.load.audit(m)
		return ok
	})
	if n := len(missing.Keys); n > 0 {
		violations = append(violations, fmt.Sprintf("%d acknowledged puts are lost: %v", n, missing.Keys[:min(n, 10)]))
	}
	if n := len(missing.Messages); n > 0 {
		violations = append(violations, fmt.Sprintf("%d fenced steps are lost: %v", n, missing.Messages[:min(n, 10)]))
	}
	return append(violations, r.checkRegisters(initial)...)
}

// mayWarn reports whether a round can leave a new master without proof that nothing is lost. That takes a destroyed
// copy, and a second voter that is missing: a further fault keeps the third vote of two copies away, or a voter has
// been removed to make room for the spare.
func (r *trial) mayWarn(round []fault) bool {
	if len(round) == 0 || !round[0].harmsCopy {
		return false
	}
	hasSpare := r.copies > 2*r.quorum-1
	return hasSpare || r.copies == 2 && len(round) > 1
}

// checkWarnings fails the test for each new warning of a loss that the round does not justify.
func (r *trial) checkWarnings(round []fault) {
	for _, warning := range r.warnings() {
		if slices.Contains(r.warned, warning) {
			continue
		}
		r.warned = append(r.warned, warning)
		if r.mayWarn(round) {
			r.t.Log("after a harmed copy,", warning)
		} else {
			r.t.Error(warning)
		}
	}
}

// checkRegisters checks the history of this round, and clears it.
func (r *trial) checkRegisters(initial map[string]string) (violations []string) {
	for _, key := range registers {
		history := slices.DeleteFunc(slices.Clone(r.load.history), func(op operation) bool { return op.Key != key })
		result := check(initial[key], history)
		if result == porcupine.Ok {
			continue
		}
		name := "register-" + key + ".log"
		text := fmt.Sprintf("initial value %q\n%s", initial[key], describe(history))
		must(r.t, os.WriteFile(filepath.Join(r.dir, name), []byte(text), 0o600))
		if result == porcupine.Illegal {
			violations = append(violations, "the history in "+name+" is not linearizable")
		} else {
			violations = append(violations, "the checker did not finish the history in "+name)
		}
	}
	r.load.history = nil
	return violations
}

// report logs the counts, and fails if the load was too thin to show anything.
func (r *trial) report(played int) {
	dropped := 0
	for _, m := range r.machines {
		m.kill()
		dropped += m.disk.dropped
	}
	puts, steps := len(r.load.holdings.Keys), len(r.load.holdings.Messages)
	r.t.Logf("%d faults, %d answered operations, %d unique puts, %d fenced steps; power cuts dropped %d bytes",
		played, r.load.answered, puts, steps, dropped)
	r.t.Logf("a master accepted writes at most %v after the healing", r.slowest.Round(time.Millisecond))
	if puts < played || steps == 0 {
		r.t.Error("too little was acknowledged")
	}
}
