package life

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"runtime/debug"
	"syscall"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/test/lab"
	"github.com/interlok-ha/interlok-ha/test/system"
)

var (
	seed    = flag.Uint64("seed", 1, "seed of the first life")
	lives   = flag.Int("lives", 0, "number of lives to draw; with 0, the fixed ones are played")
	steps   = flag.Int("steps", 5, "number of steps of a drawn life")
	shrinks = flag.Bool("shrink", false, "play smaller versions of a red life, and report the smallest red one")
	program = flag.String("program", "", "program under test, in place of the one that is built from this source")
	given   []plan
	lease   time.Duration
	self    = must(os.Executable())
)

// fixed are the lives that each run of the CI plays.
var fixed = []string{
	"three disk health: cut-off; rekey; kill-instance; deaf/1; new-address",
	"witness async: power-cut; upgrade/1; reject",
	"no-quorum async busy: kill-instance; power-cut; kill-both; freeze-instance",
	"database library workflows: mute; replace; blackout",
	"three init python: kill-instance; switchover; join-firewalled; reinstall-two; rename-at-boot",
	"witness released workflows: removed-returns; upgrade-in-place",
	"three guide: guide-add; guide-leave; guide-replace",
	"three guide: guide-grow",
	"witness init evicts: repair; stop-all; restart-empty",
	"no-quorum peers async: reject/93",
}

func TestMain(m *testing.M) {
	if len(os.Args) > 1 && programs[os.Args[1]] != nil {
		runProgram(programs[os.Args[1]])
		return
	}
	flag.DurationVar(&lease, "lease", 1200*time.Millisecond, "the lease; a very busy machine needs a longer one")
	flag.Func("life", "a life to play, as a red run prints it; may be repeated", func(text string) error {
		p, err := parsePlan(text)
		given = append(given, p)
		return err
	})
	flag.Parse()
	const isolated = "LIFE_TEST_ISOLATED"
	if system.Wanted() && lab.IsRoot() && os.Getenv(isolated) == "" {
		// In a mount namespace of their own, the disks vanish with the process, however it ends.
		cmd := exec.Command(self, os.Args[1:]...)
		cmd.Env, cmd.Stdout, cmd.Stderr = append(os.Environ(), isolated+"=1"), os.Stdout, os.Stderr
		cmd.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNS, Pdeathsig: syscall.SIGKILL}
		cmd.SysProcAttr.Setsid = true // the kernel shares the processors among sessions, and this one has the switch
		if err := cmd.Run(); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		return
	}
	given = nil // lab.Main parses the flags again
	go runFairClock()
	lab.Use(*program)
	os.Exit(lab.Main(m, system.Wanted() && *program == ""))
}

func needRoot(t *testing.T) {
	if system.Test(t); !lab.IsRoot() {
		t.Skip("hosts need root")
	}
}

func TestLife(t *testing.T) {
	needRoot(t)
	plans := map[string]plan{}
	for i, p := range given {
		plans[fmt.Sprint("given-", i+1)] = p
	}
	for i := range uint64(*lives) {
		plans[fmt.Sprint("seed-", *seed+i)] = draw(*seed+i, *steps)
	}
	if len(plans) == 0 {
		for i, text := range fixed {
			plans[fmt.Sprint("fixed-", i+1)] = must(parsePlan(text))
		}
	}
	var series tally
	t.Cleanup(func() {
		if t.Log(&series); series.excusesTooMany(*lives > 0) {
			t.Error("stalls excused too many steps; use a quiet machine, or a lower -parallel")
		}
	})
	for _, name := range names(plans) {
		buildRelease(t, plans[name])
		if plans[name].has("readme") {
			buildReadme(t)
		}
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			t.Log(plans[name])
			played, v := playUntilJudged(t, plans[name], &series)
			if v == nil {
				return
			}
			t.Errorf("%v\nplay it again: make life LIFE='%v'", v, played)
			if *shrinks {
				t.Errorf("shrunk: make life LIFE='%v'", shrink(played, func(p plan) bool {
					_, again := play(t, p, lab.Binary(), new(tally))
					return again != nil && again.check == v.check
				}))
			}
		})
	}
}

// playUntilJudged plays a life again if stalls have excused all its steps, as one stall does in a life of one step.
// A violation is never played again.
func playUntilJudged(t *testing.T, p plan, series *tally) (played plan, v *violation) {
	for range 3 {
		var own tally
		if played, v = play(t, p, lab.Binary(), &own); v != nil || !own.excusesAll() {
			series.merge(&own)
			return played, v
		}
		t.Log(&own)
	}
	t.Fatal("stalls excused all steps three times; use a quiet machine, or a lower -parallel")
	return nil, nil
}

// play plays a life. It returns the part that was played, and the violation that ended it, if any.
func play(t *testing.T, p plan, program string, count *tally) (played plan, v *violation) {
	runtime.LockOSThread() // the database dies with the thread that starts it, and hosts end their threads
	defer runtime.UnlockOSThread()
	l := &life{plan: p, t: t, program: program, tally: count, dir: must(os.MkdirTemp("", "ilha-life-"))}
	l.story = must(os.Create(l.dir + "/story.log"))
	l.network.ports = map[int]*os.File{}
	l.journal = newJournal()
	defer func() {
		if cause := recover(); cause != nil {
			v, _ = cause.(*violation)
			v = cmp.Or(v, &violation{"test", fmt.Sprintf("%v\n%s", cause, debug.Stack())})
			v.text += "\nthe logs are in " + l.dir
			l.saveJournals()
		}
		l.tearDown()
		if _ = l.story.Close(); v == nil {
			_ = os.RemoveAll(l.dir)
		}
	}()
	l.note("LIFE %v", p)
	played = p[:1]
	l.setUp()
	for i, actions := range p[1:] {
		played = p[:i+2]
		l.playStep(actions)
	}
	if p.checksOrder() {
		t.Log("the lines about runs with order keys:", l.journal.countOrderEvents())
	}
	return played, nil
}

// check ends the life if the test itself has failed.
func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}
