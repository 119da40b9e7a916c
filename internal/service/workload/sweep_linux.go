package workload

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/signal"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// children contains the ids of the processes that this package started. Only the code that started a
// process may kill it or wait for it. The mutex is held while a process starts, so that the new process
// is not mistaken for an orphaned one and reaped.
var children = struct {
	sync.Mutex
	known map[int]bool
}{known: map[int]bool{}}

// forget removes a process from the list of children, after the caller has waited for its end.
func forget(pid int) {
	children.Lock()
	defer children.Unlock()
	delete(children.known, pid)
}

// BecomeSubreaper makes this process adopt its orphaned descendants. That lets it find and kill all of
// COMMAND's processes if the keeper process is killed. Call it once, before the first Start.
//
// Afterwards this process must wait for children only by process id, as os/exec does.
func BecomeSubreaper() error {
	if err := unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0); err != nil {
		return fmt.Errorf("cannot become a subreaper, which adopts orphaned processes: %w", err)
	}
	return nil
}

// ReapOrphans reaps adopted child processes until ctx ends. A subreaper adopts orphans, and so does the first
// process of a container. The caller must start all its own children through this package, or they would be
// reaped too.
func ReapOrphans(ctx context.Context) {
	ended := make(chan os.Signal, 1)
	signal.Notify(ended, unix.SIGCHLD)
	defer signal.Stop(ended)
	var table procTable
	for {
		select {
		case <-ended:
		case <-ctx.Done():
			return
		}
		children.Lock()
		_ = table.scan() // a failed scan does no harm, because the next one finds the same processes
		for _, p := range table.procs {
			if p.ppid == os.Getpid() && p.dead() && !children.known[p.pid] {
				_, _ = unix.Wait4(p.pid, nil, unix.WNOHANG|unix.WALL, nil)
			}
		}
		children.Unlock()
	}
}

// sweeper kills the processes that a command has left behind. It runs after each health check, and after the
// death of the keeper, the helper process that supervises COMMAND. It kills these processes and their
// descendants:
//   - those that carry the command's marker in their environment (see runVariable)
//   - a health command or a guard itself, and all processes in the session of a health command
//   - after COMMAND, orphans that this process has adopted, such as a daemon that cleared its environment
type sweeper struct {
	// check is the process id of the health command or the guard. If it is 0, the sweeper cleans up after a run of
	// COMMAND, and kills adopted processes too.
	check int

	mark    []byte
	born    uint64 // start time of the keeper or of the swept command; older processes are spared
	self    int
	session int
	table   procTable
	environ []byte
	unknown int // number of adopted processes that the last round could not judge, because they were loading a program
}

func newSweeper(run string, born uint64) *sweeper {
	session, _ := unix.Getsid(0)
	return &sweeper{
		mark: []byte(runVariable + "=" + run), born: born, self: os.Getpid(), session: session,
		environ: make([]byte, 256<<10),
	}
}

// patientRounds is the number of rounds that a sweep makes in about two seconds.
const patientRounds = 40

// sweep kills the command's leftover processes, and returns when all are gone. If some still live after about
// two seconds, it calls the callback once with their number. It waits no longer than that for a process that it
// cannot judge.
func (s *sweeper) sweep(stuck func(left int)) {
	pause := time.Millisecond
	for tries := 1; ; tries++ {
		left := s.round()
		isPatient := tries < patientRounds
		if left == 0 && (s.unknown == 0 || !isPatient) {
			return
		}
		if tries == patientRounds {
			stuck(left)
		}
		if !isPatient {
			pause = time.Second
		}
		// Poll, because wait(2) works only for children of this process, and a pidfd for each process would
		// cost more.
		time.Sleep(pause)
		pause = min(2*pause, 50*time.Millisecond)
	}
}

// round scans the process table once, and kills the command's leftover processes. It also reaps the dead ones
// that this process has adopted. It returns how many are left.
func (s *sweeper) round() int {
	children.Lock()
	defer children.Unlock()
	if s.table.scan() != nil {
		return 1 // the caller tries again, because perhaps no file descriptor was free
	}
	left := 0
	s.unknown = 0
	for _, p := range s.table.procs {
		if !s.shouldKill(p) {
			continue
		}
		switch {
		case !p.dead():
			left++
			s.table.signal(p, unix.SIGKILL)
		case p.ppid == s.self && !children.known[p.pid]:
			// Wait for this pid only, so as not to steal the exit status of a child that other code waits
			// for.
			if pid, err := unix.Wait4(p.pid, nil, unix.WNOHANG|unix.WALL, nil); pid == 0 && err == nil {
				left++
			}
		}
	}
	return left + s.table.missed // a process that could not be read may belong to the run, so it counts as left
}

// shouldKill reports whether the command left p behind. It checks p, and then the ancestors of p.
func (s *sweeper) shouldKill(p proc) bool {
	for range len(s.table.procs) {
		if p.pid == s.self || p.start < s.born {
			return false
		}
		// The guard of a notification or fence command has no session of its own, so its process id identifies it.
		if s.check > 0 && (p.session == s.check || p.pid == s.check) {
			return true
		}
		if children.known[p.pid] {
			return false
		}
		// A child in another session is assumed to be an adopted orphan. This guess can miss descendants of a
		// COMMAND that uses the terminal. It is also wrong if the program that imports this package started
		// the child itself while COMMAND ran.
		isOrphan := s.check == 0 && p.ppid == s.self && p.session != s.session
		if isOrphan || s.marked(p) {
			return true
		}
		parent, ok := s.table.find(p.ppid)
		if !ok {
			return false
		}
		p = parent
	}
	return false
}

// marked reports whether the environment of a process contains the random value that marks this run of
// COMMAND.
func (s *sweeper) marked(p proc) bool {
	n := s.table.slurp(p.pid, "/environ", s.environ)
	if isAdopted := p.ppid == s.self && p.state != 'Z'; n == 0 && isAdopted && s.table.mayHaveEnvironment(p.pid) {
		s.unknown++
	}
	at := bytes.Index(s.environ[:n], s.mark)
	return at == 0 || (at > 0 && s.environ[at-1] == 0)
}
