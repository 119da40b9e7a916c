//go:build linux

package table

import (
	"bufio"
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/adminclient"
	"github.com/interlok-ha/interlok-ha/test/bench/table/internal/turn"
	"github.com/interlok-ha/interlok-ha/test/lab"
)

// side is a cluster or a database, with the timed program that uses it.
type side struct {
	t    *testing.T
	name string
	// roots are the processes that count for this side, together with their descendants.
	roots []int
	// slave is nil for a peer.
	slave *adminclient.Client

	requests, answers *os.File
	// warm has the works that have been warmed up, with their numbers of callers.
	warm      map[string]bool
	firstTurn time.Duration
	stored    int
}

// sample is what a turn has measured.
type sample struct {
	turn.Result
	prefix string
	// used is the growth of the side's usage during the turn, and peak its greatest memory.
	used usage
	peak int64
}

// newSide returns a side, and the words that run its program. Named pipes connect the two, because an instance does not
// pass its standard input to its command.
func newSide(t *testing.T, name string, program []string) (*side, []string) {
	dir := t.TempDir()
	pipe := func(name string) *os.File {
		path := filepath.Join(dir, name)
		must(t, unix.Mkfifo(path, 0o600))
		file, err := os.OpenFile(path, os.O_RDWR, 0) // This does not wait for the other end.
		must(t, err)
		t.Cleanup(func() { _ = file.Close() })
		return file
	}

	s := &side{t: t, name: name, requests: pipe("requests"), answers: pipe("answers"), warm: map[string]bool{}}
	const script = `TMPDIR=$0 exec "$@" <"$0/requests" >"$0/answers"`
	return s, append([]string{"sh", "-c", script, dir}, program...)
}

// ask sends a line to the program, and reads its answer in the given format.
func (s *side) ask(request, format string, values ...any) error {
	if _, err := fmt.Fprintln(s.requests, request); err != nil {
		return err
	}

	_ = s.answers.SetReadDeadline(time.Now().Add(*turnTime + 2*time.Minute)) // A pipe always takes a deadline.
	answer, err := bufio.NewReader(s.answers).ReadString('\n')
	if err != nil {
		return err
	}
	if _, err := fmt.Sscanf(answer, format, values...); err != nil {
		return fmt.Errorf("the program answers %s", strings.TrimSpace(answer))
	}
	return nil
}

func (s *side) play(l turn.Load) sample {
	result := sample{prefix: rand.Text()}
	request := fmt.Sprintf("%s %d %d %d %s", l.Work, l.Callers, l.Size, l.For, result.prefix)
	check := func(err error) {
		if err != nil {
			s.t.Fatalf("%s, %s of size %d with %d callers: %v", s.name, l.Work, l.Size, l.Callers, err)
		}
	}
	check(s.ask(request, "ready"))

	resetPeaks(s.roots)
	before := usageOf(s.roots)
	check(s.ask("go", "done %d %d %d %d", &result.Operations, &result.Took, &result.P99, &result.CommandMemory))
	after := usageOf(s.roots)

	result.peak = after.memory + result.CommandMemory
	result.used = usage{after.cpu - before.cpu, after.written - before.written, result.peak - before.memory}

	s.awaitIdle()
	return result
}

// awaitIdle waits until the side uses less than a quarter of a core, or the limit has passed. Otherwise the next side
// would share the processors with what a turn has left to do. A JVM, for example, goes on compiling.
func (s *side) awaitIdle() {
	const window, limit = 20 * time.Millisecond, 2 * time.Second

	for end := time.Now().Add(limit); time.Now().Before(end); {
		before := usageOf(s.roots).cpu
		time.Sleep(window)
		if usageOf(s.roots).cpu-before < window/4 {
			return
		}
	}
}

// warmUp plays a turn that does not count, before the first size of a row.
func (s *side) warmUp(l turn.Load) {
	key := fmt.Sprint(l.Work, "x", l.Callers)
	if s.warm[key] {
		return
	}

	if len(s.warm) == 0 {
		l.For = max(l.For, s.firstTurn)
	}
	s.warm[key] = true
	s.play(l)
}

// fill stores messages until the side has had so many. Then each row is warmed up again.
func (s *side) fill(work string, total int) {
	if s.stored < total {
		s.play(turn.Load{Work: work, Callers: 1, Size: total})
		s.stored = total
		clear(s.warm)
	}
}

// wantDoneOnSlave fails unless a slave has a done message for each operation of a turn, as far as its cache has room.
// The peers check each of their writes themselves.
func (s *side) wantDoneOnSlave(played sample) {
	if s.slave == nil {
		return
	}

	want := min(played.Operations, 50_000)
	what := fmt.Sprintf("a slave of %s has %d done messages of the last turn", s.name, want)
	lab.Wait(s.t, what, 30*time.Second, func() bool {
		page, err := s.slave.Messages(s.t.Context(), admin.MessageQuery{State: "done", Search: played.prefix, Limit: 1})
		must(s.t, err)
		return page.Matches >= want
	})
}
