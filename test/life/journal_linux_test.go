package life

import (
	"bufio"
	"cmp"
	"fmt"
	"maps"
	"math"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"
)

const never = time.Duration(math.MaxInt64)

// journal has what the services of a cluster wrote. Its times are CLOCK_BOOTTIME, which all hosts share.
type journal struct {
	fences chan fenceRequest
	async  bool // puts promise nothing, so only fenced messages are audited

	mu        sync.Mutex // guards the fields below
	runs      []*run
	kept      map[string]time.Duration // when each put, fenced message and run was acknowledged
	gone      map[string]time.Duration // when each removal was acknowledged, or a run was seen to be evicted
	register  register
	forgotten string // describes a message that was published, and of which a master did not know that
	progress  progress
}

func newJournal() *journal {
	return &journal{
		fences:   make(chan fenceRequest, 64),
		kept:     map[string]time.Duration{},
		gone:     map[string]time.Duration{},
		register: register{},
		progress: newProgress(),
	}
}

// run is one process of the service, or one call of its function.
type run struct {
	host          *host
	token         string
	from, to      time.Duration // of its first and its last line
	put, sent     time.Duration // of the last acknowledged put and message
	lastLongPause time.Duration // when it last woke from a pause that may have cost the lease
	ended         bool
}

// fenceRequest is a fence command that waits for the end of its connection.
type fenceRequest struct {
	by   *host
	name string
	conn net.Conn
}

func (j *journal) accept(h *host, l net.Listener) {
	for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
		go func() {
			r := &run{host: h}
			for lines := bufio.NewScanner(conn); lines.Scan(); {
				words := strings.Fields(lines.Text())
				if words[1] == "fence" {
					j.fences <- fenceRequest{h, words[2], conn}
					return
				}
				j.record(r, words)
			}
			_ = conn.Close()
			j.mu.Lock()
			defer j.mu.Unlock()
			r.ended = true
		}()
	}
}

func parseTime(word string) time.Duration { return time.Duration(must(strconv.ParseInt(word, 10, 64))) }

func (j *journal) record(r *run, words []string) {
	at := parseTime(words[0])
	j.mu.Lock()
	defer j.mu.Unlock()
	switch words[1] {
	case "start":
		r.token, r.from, r.to = words[2], at, at
		j.runs = append(j.runs, r)
	case "put":
		if r.put = at; !j.async {
			j.kept[words[2]] = at
		}
	case "removed":
		j.gone[words[2]] = at
	case "sent":
		j.kept[words[2]], r.sent = at, at
	case "unpublished":
		if sent, ok := j.kept[words[2]]; ok && sent < r.from {
			j.forgotten = fmt.Sprintf("%s did not know that the message %s was published", r.token, words[2])
		}
	case "writing":
		j.register.of(words[2]).writing = at
		j.register.of(words[2]).add(at, never)
	case "written":
		j.register.of(words[2]).add(0, at)
	case "read":
		j.register.of(words[2]).add(parseTime(words[3]), at)
	default:
		j.recordWorkflow(at, words)
	}
	if at-r.to > longStall {
		r.lastLongPause = at
	}
	r.to = max(r.to, at)
}

// allRuns returns copies of the runs, in the order of their starts.
func (j *journal) allRuns() (runs []run) {
	j.mu.Lock()
	defer j.mu.Unlock()
	for _, r := range j.runs {
		runs = append(runs, *r)
	}
	slices.SortFunc(runs, func(a, b run) int { return cmp.Compare(a.from, b.from) })
	return runs
}

// audit says what is lost, given the keys that a master had at some time, and then forgets the lost keys.
func (j *journal) audit(has map[string]bool, at time.Duration) (loss string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	all := len(j.kept)
	maps.DeleteFunc(j.kept, func(key string, acknowledged time.Duration) bool {
		if acknowledged >= at || has[key] {
			return false
		}
		loss = fmt.Sprintf("%s, acknowledged at %s", key, stamp(acknowledged))
		return true
	})
	if loss != "" {
		loss = fmt.Sprintf("%d of %d puts, fenced messages and runs are lost, such as %s", all-len(j.kept), all, loss)
	}
	if j.async {
		clear(j.register)
	}
	loss = cmp.Or(loss, j.forgotten, j.register.violation(), j.progress.wrong, orderViolation(j.progress.ordered))
	if loss != "" {
		clear(j.register)
		clear(j.progress.results)
		j.progress.ordered = nil
	}
	j.forgotten, j.progress.wrong = "", ""
	return loss
}

// forget removes what was acknowledged so far.
func (j *journal) forget() {
	j.mu.Lock()
	defer j.mu.Unlock()
	clear(j.kept)
	clear(j.register)
}

// register is the history of one key, by value. No value is written twice, so each read names its write.
type register map[string]*uses

// uses summarizes the write of a value and its reads.
type uses struct{ writing, firstReturn, lastCall time.Duration }

func (r register) of(value string) *uses {
	if r[value] == nil {
		r[value] = &uses{firstReturn: never}
	}
	return r[value]
}

func (u *uses) add(called, returned time.Duration) {
	u.lastCall, u.firstReturn = max(u.lastCall, called), min(u.firstReturn, returned)
}

// violation says why the history is not linearizable, or is empty. All uses of one value have to come before all
// uses of another. That is impossible exactly if each of two values has a use that returned before a use of the other
// was called.
func (r register) violation() string {
	for first, a := range r {
		if a.firstReturn < a.writing {
			return fmt.Sprintf("the value %s was read before it was written", first)
		}
		for second, b := range r {
			if a != b && a.firstReturn < b.lastCall && b.firstReturn < a.lastCall {
				return fmt.Sprintf("the history is not linearizable: %s and %s each came after the other, by %s",
					first, second, stamp(max(a.lastCall, b.lastCall)))
			}
		}
	}
	return ""
}

func TestAuditJudgesJournals(t *testing.T) {
	for lines, want := range map[string]string{
		"1 put here; 2 sent here; 99 put later":                          "",
		"1 writing a; 2 written a; 3 writing b; 5 read a 4; 7 read b 6":  "",
		"1 writing a; 2 writing b; 3 written b; 4 written a; 6 read b 5": "",
		"1 put here; 2 put gone":                                         "1 of 2",
		"1 sent gone":                                                    "1 of 1",
		"1 writing a; 2 written a; 3 writing b; 4 written b; 6 read a 5": "not linearizable",
		"1 writing a; 2 written a; 3 writing b; 5 read b 4; 7 read a 6":  "not linearizable",
		"2 read a 1; 3 writing a":                                        "before it was written",
	} {
		j := newJournal()
		for line := range strings.SplitSeq(lines, ";") {
			j.record(&run{}, strings.Fields(line))
		}
		if got := j.audit(map[string]bool{"here": true}, 50); !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("%s: got %q, want %q", lines, got, want)
		}
	}
}
