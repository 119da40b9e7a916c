package ledger_test

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// scene is what the commands of one rule act on.
type scene struct {
	store  *tableStore
	ledger *ledger.Ledger
	// session is the one of the sessions that makes the calls.
	session    *ledger.Session
	sessions   map[string]*ledger.Session
	interrupts chan string
	// unfinished is the result of the last WatchEffects.
	unfinished func() bool
	// stopsWorkload says that the instance is stopping its workload.
	stopsWorkload bool
}

func newScene() *scene {
	s := &scene{interrupts: make(chan string, 100)}
	s.store = &tableStore{
		records: map[string]storedRecord{},
		limits:  ledger.Limits{Bodies: 1 << 30},
	}
	s.takeOver(s.store)
	return s
}

func (s *scene) takeOver(store ledger.Store) {
	if s.ledger != nil {
		s.ledger.End()
	}
	s.ledger, s.sessions = ledger.New(store), map[string]*ledger.Session{}
	s.ledger.SetStopCheck(func() bool { return s.stopsWorkload })
	s.useSession("a")
}

func (s *scene) useSession(name string) {
	s.session = cmp.Or(s.sessions[name], s.ledger.NewSession())
	s.sessions[name] = s.session
}

// run carries out a command, and returns its answer.
func (s *scene) run(c command) string {
	for _, group := range []func(command) string{s.act, s.change, s.query, s.useStore} {
		if answer := group(c); answer != "" {
			return answer
		}
	}
	return s.call(c)
}

// act carries out what the instance or a program does. Like the other groups of commands, it returns ""
// for a verb that is not its own.
func (s *scene) act(c command) string {
	switch l := s.ledger; c.verb {
	case "run": // run EFFECT [MODE] begins an effect and ends it.
		if answer := s.call(command{"effect", c.words[:1], c.options}); answer != "ok, committed" {
			return "not begun: " + answer
		}
		return s.call(command{"effect-end", append(c.words, "completed"), c.options})
	case "send": // send PRODUCER[/RUN] [MODE] begins a producer and ends it.
		if answer := s.call(command{"publish", c.words[:1], c.options}); answer != "ok, committed" {
			return "not begun: " + answer
		}
		return s.call(command{"publish-end", append(c.words, "completed"), c.options})
	case "stop-workload":
		s.stopsWorkload = true
	case "session":
		s.useSession(c.word(0))
	case "crash": // The program dies and starts again.
		s.session.Close()
		s.session = l.NewSession()
	case "takeover":
		s.takeOver(s.store)
	case "without-archive":
		s.takeOver(struct{ ledger.Store }{s.store})
	case "end-term":
		l.End()
	case "begin-term":
		l.Open()
	case "share":
		l.ShareWithSlaves()
	case "wait":
		time.Sleep(duration(c.word(0)))
		synctest.Wait()
	case "drain":
		l.SetGrace(duration(c.options["grace"]))
		l.SignalIn(duration(c.options["signal"]))
		l.Drain(duration(cmp.Or(c.word(0), "1m")))
	case "await-effects":
		began := time.Now()
		l.AwaitEffects(duration(cmp.Or(c.word(0), "10s")))
		return time.Since(began).Round(100 * time.Millisecond).String()
	case "watch-effects":
		s.unfinished = l.WatchEffects()
	case "refuse":
		l.Refuse(s.beginOf(c, 1))
	default:
		return ""
	}
	return "ok"
}

// waysTo has the commands that take a message, whose id stands in place of "$", from a failed effect to a stage.
var waysTo = map[string]string{
	"active":    "end failed",
	"failed":    "end failed; drop $",
	"given-up":  "end failed counts",
	"kept":      "each rows; run rows/1; end permanent",
	"final":     "end permanent",
	"cancelled": "end failed; cancel $",
}

// reach creates a half-done message with the stamp 1 in a stage.
func (s *scene) reach(id, stage string) string {
	var last string
	way := "begin $ stamp=1 attempts=1; run charge failed; " + waysTo[stage] + "; stage $"
	for text := range strings.SplitSeq(strings.ReplaceAll(way, "$", id), ";") {
		last = s.run(parseCommand(text))
	}

	if last != stage {
		return "the stage " + last
	}
	return "ok"
}

// change carries out what an operator or the instance does to the records.
func (s *scene) change(c command) string {
	switch l := s.ledger; c.verb {
	case "reach": // reach MESSAGE STAGE
		return s.reach(c.word(0), c.word(1))
	case "drop":
		return describeError(l.Drop(c.message()))
	case "done-elsewhere":
		return describeError(l.NoteDoneElsewhere(c.message()))
	case "retry-corrected":
		return describeError(l.RetryCorrected(c.message()))
	case "cancel":
		return describeError(l.Cancel(c.message()))
	case "retry":
		return describeError(l.Retry(c.message()))
	case "restore":
		_, err := l.Restore(c.workflow(), c.message())
		return describeError(err)
	case "search":
		l.Search()
	case "settle": // settle MESSAGE [failed]
		return describeError(l.Settle(c.message(), c.word(1) != "failed"))
	case "acknowledge":
		l.Acknowledge(slices.Values(s.store.keys()))
	default:
		return ""
	}
	return "ok"
}

// query describes the state of the ledger.
func (s *scene) query(c command) string {
	var list []string
	switch l := s.ledger; c.verb {
	case "delivers":
		return fmt.Sprint(l.Delivers(c.workflow(), c.message()))
	case "is-completed":
		return fmt.Sprint(l.Completed(c.workflow(), c.message()))
	case "is-on-slave":
		return fmt.Sprint(s.session.IsOnSlave())
	case "is-unfinished":
		return fmt.Sprint(s.unfinished())
	case "count-loose-ends":
		return fmt.Sprint(len(l.LooseEnds()))
	case "loose-ends":
		for _, e := range l.LooseEnds() {
			list = append(list, e.Key+" "+codec.LooseText(e.Loose))
		}
		slices.Sort(list)
	case "doubts":
		l.VisitDoubts(func(d record.Doubt) { list = append(list, d.Key) })
		slices.Sort(list)
	case "interrupts":
		for len(s.interrupts) > 0 {
			list = append(list, <-s.interrupts)
		}
	case "failing":
		for _, r := range l.Failing(uint32(must(strconv.Atoi(c.word(0))))) {
			list = append(list, r.Key)
		}
	case "archived":
		for _, r := range l.Archived(c.options["in"], c.message()) {
			list = append(list, r.Key+" in "+r.Workflow)
		}
	default:
		return ""
	}
	return describeList(list)
}

// useStore carries out the commands that need the store's lock.
func (s *scene) useStore(c command) string {
	store, o := s.store, c.options
	store.Lock()
	defer store.Unlock()

	switch c.verb {
	case "store":
		store.state = c.word(0)
	case "limits":
		store.limits.Finished = must(strconv.Atoi(cmp.Or(o["finished"], "0")))
		store.limits.Bodies = int64(must(strconv.Atoi(cmp.Or(o["bodies"], "1000000"))))
	case "evict":
		store.evict(c.message())
	case "hook-stores": // hook-stores KEY STATE [diverged] writes the record of another hook.
		r := record.New(record.Reported, c.word(0), o["in"], stagesByState[c.word(1)])
		r.Diverged = c.word(2) == "diverged"
		r.DoneBy = strings.Fields(o["doneBy"])
		r.Report = new(record.Report)
		for name := range strings.FieldsSeq(o["published"]) {
			r.Report.Steps = append(r.Report.Steps, record.Step{Name: name, Kind: record.Producer})
		}
		store.put(r)
	case "record": // record NAME... describes these fields and methods of a stored record.
		return describeRecord(store.Load(cmp.Or(o["of"], "o-1")), c.words)
	case "stage":
		return new(store.Load(c.message())).Stage().String()
	case "copy": // copy FROM TO writes a record as another master would.
		r := store.Load(c.word(0))
		r.Key = c.word(1)
		store.put(r)
	case "keys":
		return describeList(store.keys())
	case "promises":
		return describeList(store.promises)
	case "writes":
		return fmt.Sprint(store.writes)
	case "pages":
		return fmt.Sprint(store.pages)
	default:
		return ""
	}
	return "ok"
}

var (
	stagesByState = map[string]record.Stage{
		"in-flight": record.StageActive, "done": record.StageDone, "failed": record.StageFailed,
		"cancelled": record.StageCancelled,
	}
	effectStateNames = []string{"begun", "failed", "completed", "permanent"}
)

// stateOf returns the word by which the rules know a group of stages.
func stateOf(stage record.Stage) string {
	switch {
	case stage.IsInFlight():
		return "in-flight"
	case stage.IsFinal():
		return "failed"
	}
	return stage.String()
}

func describeList(list []string) string { return cmp.Or(strings.Join(list, ", "), "none") }

func describeRecord(r record.Record, names []string) string {
	var list []string
	for _, name := range names {
		switch name {
		case "State":
			list = append(list, stateOf(r.Stage()))
		case "Delivered":
			list = append(list, fmt.Sprint(r.Kind == record.Delivery))
		case "Loose":
			list = append(list, cmp.Or(codec.LooseText(r.Loose), "none"))
		case "Undos":
			for _, undo := range r.Undos {
				list = append(list, undo.Name)
			}
		case "Parts":
			list = append(list, r.CountParts(r.Checkpoints...).String())
		case "OpenParts": // A part has the form NUMBER:DIGEST, and the digest 0 accepts any item.
			for _, part := range r.Checkpoints[0].Open {
				list = append(list, fmt.Sprint(part.Number(), ":", part.Digest()))
			}
		case "Reply":
			list = append(list, describeReply(r.Reply))
		case "Steps":
			for _, step := range r.Steps {
				list = append(list, step.Name+" "+cmp.Or(string(step.Outcome), "runs"))
			}
		case "Calls": // A step of a reported message has the form NAME@ATTEMPT OUTCOME.
			for _, step := range r.Report.Steps {
				list = append(list, fmt.Sprint(step.Name, "@", step.Attempt, " ", cmp.Or(step.Outcome, "runs")))
			}
		case "CallCount":
			list = append(list, fmt.Sprint(len(r.Report.Steps)))
		case "Payload":
			list = append(list, cmp.Or(string(r.Report.Payload), "none"))
		case "Digests", "Parcels", "PartOf", "DoubtOf", "Once":
			list = append(list, cmp.Or(fmt.Sprint(reflect.ValueOf(*r.Report).FieldByName(name)), "none"))
		case "Acts":
			for _, a := range codec.StoryOf(&r).Attempts {
				for _, act := range a.Acts {
					text := fmt.Sprint(act.Name, "@", a.Number, " ", act.Outcome, " ", act.Error)
					list = append(list, strings.TrimSpace(text))
				}
			}
		case "Effects":
			for _, e := range r.Effects {
				list = append(list, describeEffect(e))
			}
		default:
			v := reflect.ValueOf(r).FieldByName(name)
			if !v.IsValid() {
				v = reflect.ValueOf(&r).MethodByName(name).Call(nil)[0]
			}
			list = append(list, cmp.Or(fmt.Sprint(v), "none"))
		}
	}
	return describeList(list)
}

// describeEffect returns the name of an effect, its result if that is stored, its state and its tries.
func describeEffect(e record.Effect) string {
	name := strings.TrimSuffix(describeResult(ledger.Result{Name: e.Name, ID: e.ID, Value: e.Result}), "=")
	return fmt.Sprint(name, " ", effectStateNames[e.State], " ", e.Tries)
}
