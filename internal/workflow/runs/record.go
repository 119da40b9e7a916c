package runs

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/cache/cachetypes"
	"github.com/interlok-ha/interlok-ha/internal/message/archive"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
)

// A run is stored as a [codec.Envelope] with the id flow/WORKFLOW/ID. Its payload is lines of JSON: a Header, and
// then the newest events of the run's journal. Older events move to pages, flow-part/N/WORKFLOW/ID, so that a step
// costs the same however many came before it. A short run has no pages. The entries of a run are in flight, and so
// safe from eviction, until it is done, has failed or was cancelled.
const (
	format        = 1
	pageThreshold = 4 << 10   // events move to a page when they have more bytes than this
	maxPage       = 512 << 10 // greatest size of a page in bytes
	maxJournal    = 16 << 20  // a run is given up when its journal has more bytes than this
)

// formatScopes is the format of a run with branches, signals or a parent, until the run is done.
const formatScopes = 2

// formatOrdered is the format of a run with an order key, until the run is done.
const formatOrdered = 3

// pageMark is the first line of a page.
const pageMark = codec.FlowMark + "1}\n"

// Header is the state of a run. Times are milliseconds since 1970, by the clock of the instance that wrote them.
type Header struct {
	Format  int             `json:"flow"`
	State   string          `json:"state"`
	Created int64           `json:"created"`
	Wake    int64           `json:"wake,omitempty"`    // the next attempt does not begin before this time
	Open    bool            `json:"open,omitempty"`    // an attempt has begun and not ended
	Crashes int             `json:"crashes,omitempty"` // attempts that were interrupted since a step last completed
	Pages   int             `json:"pages,omitempty"`
	Paged   int             `json:"paged,omitempty"` // bytes in all pages
	Result  json.RawMessage `json:"result,omitempty"`
	Form    string          `json:"form,omitempty"` // the form of the result

	// InputDigest recognises a repeated start, also in the archive; see digestInput. A child has none.
	InputDigest string `json:"inputDigest,omitempty"`

	Began map[string]int64        `json:"began,omitempty"` // when each of the message's open steps began
	Calls map[string]flowapi.Call `json:"calls,omitempty"` // the calls of the open steps, if the program describes them
	// Ended is when the last attempt has ended, if that has cut off the open steps, or if its term has ended.
	Ended int64 `json:"ended,omitempty"`

	Listens  bool `json:"listens,omitempty"`  // a signal begins the next attempt, even before Wake
	Child    bool `json:"child,omitempty"`    // the run has a parent
	Reported bool `json:"reported,omitempty"` // the parent has received the run's end
	Parent   bool `json:"parent,omitempty"`   // the run has started a child

	Code       string `json:"code,omitempty"`       // the fingerprint of the workflow's code; see flowapi.Task
	ByPosition bool   `json:"byPosition,omitempty"` // see flowapi.Task
	AnySleep   bool   `json:"anySleep,omitempty"`   // see flowapi.Task
	// idempotency keys that are not ASCII are percent-encoded; see Record.stepKey
	ASCIIKeys   bool `json:"asciiKeys,omitempty"`
	Compensates bool `json:"compensates,omitempty"` // its function wants to receive a cancel
	Cancelling  bool `json:"cancelling,omitempty"`  // it was cancelled, and only compensations may begin

	// Runs with the same OrderKey work one at a time, by their Place; see order.go. Behind is set if the run has had
	// to wait for its turn, until its first attempt in that place. Behind is also set whenever WaitsFor is set.
	OrderKey string `json:"orderKey,omitempty"`
	Place    uint64 `json:"place,omitempty"`
	Behind   bool   `json:"behind,omitempty"`

	// A retry puts a run at the back of the line for its order key, and the run's descendants must wait until that run
	// has the turn. In such a descendant, WaitsFor lists the cache keys of the ancestors to wait for, the nearest one
	// last; see order_retry.go.
	//
	// Keeps has an entry for each cancelled ancestor whose order key this run blocks. The next run with such a key
	// waits until this run has ended; see order_kept.go.
	WaitsFor []string `json:"waitsFor,omitempty"`
	Keeps    []Turn   `json:"keeps,omitempty"`

	// Skipped is set once the program has skipped a parallel step because another part of the run had failed
	// permanently. It is stored because the journal may lack that error: the workflow's own code can return one outside
	// any step.
	Skipped bool `json:"skipped,omitempty"`

	// Unsure is the epoch in which the run was cancelled or given up, and is 0 once that end is committed. If the
	// master dies before the commit, the next master could resume the run, so the end must not be reported yet. The
	// other ends need no such mark: they follow from committed steps, so the next master would reach them again.
	Unsure uint64 `json:"unsure,omitempty"`

	// Elsewhere has the repeated tries that the master on the other side of a split has made, without their results.
	Elsewhere []Event `json:"elsewhere,omitempty"`
}

// The types of an Event. The event that ends a run has the run's state as its type, such as "done".
const (
	EventStarted     = "started"     // Value is the input; Key is the parent if the id has an alias
	EventAttempt     = "attempt"     // the workflow's function is called on Instance; the next events happened there
	EventCompleted   = "completed"   // Step has returned Value, or has slept
	EventError       = "error"       // Step, or the function itself, has failed; it is tried again at Until
	EventSleep       = "sleep"       // Step sleeps until Until
	EventReopened    = "reopened"    // the timeout of the wait Step no longer counts, because the code has changed
	EventSignal      = "signal"      // the signal with the name Step has come, with Key and Value, or a child's Error
	EventChild       = "child"       // the run with Key is started, and its end will be the signal Step
	EventRecalled    = "recalled"    // the child with Key is retried, so its last end no longer counts
	EventCancelling  = "cancelling"  // somebody has cancelled a run that compensates
	EventSuspended   = "suspended"   // the attempt has ended, to wait or for a handover
	EventInterrupted = "interrupted" // the attempt has ended with its program or term
	EventInDoubt     = "in-doubt"    // Step began at Began in the last attempt, which has ended without its outcome
	EventRetried     = "retried"     // somebody has resumed the run after its end
)

// Event is one line of the journal of a run.
type Event struct {
	Type      string          `json:"type"`
	At        int64           `json:"at"`
	Instance  string          `json:"on,omitempty"`
	Step      string          `json:"step,omitempty"`   // NAME#n
	TookUs    int64           `json:"tookUs,omitempty"` // for how many microseconds the step ran, up to At
	Value     json.RawMessage `json:"value,omitempty"`
	Error     string          `json:"error,omitempty"`
	Permanent bool            `json:"permanent,omitempty"`
	Until     int64           `json:"until,omitempty"`
	Began     int64           `json:"began,omitempty"` // always set for a step that followed a permanent error
	Ended     int64           `json:"ended,omitempty"` // when an interrupted attempt, or a step in doubt, was cut off
	Key       string          `json:"key,omitempty"`
	Signal    string          `json:"signal,omitempty"`  // the signal that has ended a sleep
	Awaits    []string        `json:"awaits,omitempty"`  // the signals that can end a sleep; see truncateSignals
	Skipped   []string        `json:"skipped,omitempty"` // the signals that did not fit, and that Signal replaces
	Keyed     bool            `json:"keyed,omitempty"`   // the sender has chosen Key; see looksLikeUnmarkedKey

	// Returned is set in the event "cancelled" if the function has received the cancel and has returned. Without it,
	// a cancel may have ended the run before the function had called its compensations.
	Returned bool `json:"returned,omitempty"`

	flowapi.Call
}

// Record is a run as it is stored.
type Record struct {
	Header
	Message codec.Envelope // its State and Payload follow from the other fields
	tail    []byte         // the events that are in no page
	stored  bool           // whether the run was ever written to the cache
	// hasNewWork says that the next write is the first with a start or with progress; see Event.isProgress.
	hasNewWork bool
	// isUncounted says that the end of the last term has interrupted the attempt, which the profile does not have yet.
	isUncounted bool
}

func keyOf(r flowapi.Run) string { return codec.RunPrefix + r.Workflow + "/" + r.ID }

func pageKey(runKey string, n int) string {
	return fmt.Sprintf("%s%d/%s", codec.NotePrefix, n, runKey[len(codec.RunPrefix):])
}

// lineEncoder encodes into its own buffer. A run has a dozen lines, so encoders are reused.
type lineEncoder struct {
	*json.Encoder
	buf bytes.Buffer
}

var lineEncoders = sync.Pool{New: func() any {
	e := new(lineEncoder)
	e.Encoder = json.NewEncoder(&e.buf)
	e.SetEscapeHTML(false)
	return e
}}

// appendLine appends v as a line of JSON. All values in v have been checked, so encoding cannot fail.
func appendLine(b []byte, v any) []byte {
	e := lineEncoders.Get().(*lineEncoder)
	e.buf = *bytes.NewBuffer(b)
	_ = e.Encode(v)
	b = e.buf.Bytes()
	e.buf = bytes.Buffer{}
	lineEncoders.Put(e)
	return b
}

// add appends an event that happens now.
func (r *Record) add(e Event) {
	e.At = time.Now().UnixMilli()
	r.Message.Updated = e.At
	r.hasNewWork = r.hasNewWork || e.Type == EventStarted || e.isProgress()
	r.tail = appendLine(r.tail, &e)
}

// closeStep removes a step from the open ones.
func (r *Record) closeStep(slot string) {
	r.Message.Steps = slices.DeleteFunc(r.Message.Steps, func(open codec.Step) bool { return open.Name == slot })
	delete(r.Began, slot)
	delete(r.Calls, slot)
}

// OpenSteps returns an EventInDoubt for each step that has begun and not ended.
func (r *Record) OpenSteps() (events []Event) {
	for _, s := range r.Message.Open() {
		e := Event{Type: EventInDoubt, At: r.Message.Updated, Step: s.Name, Call: r.Calls[s.Name]}
		e.Began = r.Began[s.Name]
		e.Ended = r.Ended
		events = append(events, e)
	}
	return events
}

// takeOpenSteps is like OpenSteps, and removes the steps from the record.
func (r *Record) takeOpenSteps() []Event {
	events := r.OpenSteps()
	r.Ended = 0
	r.Message.Steps = nil
	r.Began = nil
	r.Calls = nil
	return events
}

// pinned reports whether the run may still go on, so that it must not be evicted.
func (h *Header) pinned() bool { return h.State == flowapi.Running || h.State == flowapi.GivenUp }

func (r *Record) outcome() flowapi.Outcome {
	return flowapi.Outcome{State: r.State, Result: r.Result, Error: r.Message.Error, Call: flowapi.Call{Form: r.Form}}
}

// store reads and writes records in the default cache. It does not wait for slaves.
type store struct {
	named       Entries
	get         func(key string) (codec.Envelope, bool)
	put         func(ctx context.Context, key string, value []byte, inFlight bool) (cachetypes.Pos, error)
	awaitCommit func(context.Context, cachetypes.Pos) error // waits for the commit
	archive     archive.Store
	termEnds    codec.TermEnds
}

// load returns the record with this key, or nil if there is none.
func (s store) load(key string) (*Record, error) {
	msg, ok := s.get(key)
	if !ok {
		return nil, nil
	}

	line, tail, _ := bytes.Cut(msg.Payload, []byte("\n"))
	r := &Record{Message: msg, tail: tail, stored: true}
	if msg.IsMessage() || json.Unmarshal(line, &r.Header) != nil {
		return nil, fmt.Errorf("the message %q is no run of a workflow; choose another id", key)
	}
	if r.Format != format && r.Format != formatScopes && r.Format != formatOrdered {
		return nil, fmt.Errorf("the run %q was stored by a later release; upgrade this instance", key)
	}
	r.Message.Payload = nil
	s.endInherited(r)
	return r, nil
}

// journal returns all events of a run. It fails if a page is missing, which eviction can cause after the run's end.
func (s store) journal(r *Record) ([]Event, error) {
	lines := make([]byte, 0, r.Paged+len(r.tail))
	for n := 1; n <= r.Pages; n++ {
		page, _ := s.get(pageKey(r.Message.ID, n))
		lines = append(lines, bytes.TrimPrefix(page.Payload, []byte(pageMark))...)
	}
	if len(lines) != r.Paged {
		return nil, fmt.Errorf("a part of the journal of %q is no longer in the cache", r.Message.ID)
	}

	var events []Event
	for line := range bytes.Lines(append(lines, r.tail...)) {
		var e Event
		if err := json.Unmarshal(line, &e); err != nil {
			return nil, fmt.Errorf("cannot read the journal of %q: %w", r.Message.ID, err)
		}
		events = append(events, e)
	}
	return events, nil
}

// buffers has the buffers in which records are encoded. The cache copies what it stores, so a buffer is free again
// after the write.
var buffers = sync.Pool{New: func() any { return new([]byte) }}

// save writes a record, and returns its position in the cache's log. If the record has more than pageThreshold bytes of
// events, it first moves them to pages. A page that cannot be written is an error only if the events exceed maxPage.
func (s store) save(r *Record) (cachetypes.Pos, error) {
	for len(r.tail) > pageThreshold {
		size := min(len(r.tail), maxPage)
		page := codec.Envelope{ID: pageKey(r.Message.ID, r.Pages+1)}
		page.Payload = append([]byte(pageMark), r.tail[:size]...)
		_, err := s.write(page, r.pinned())
		if err != nil && len(r.tail) > maxPage {
			return cachetypes.Pos{}, err
		}
		if err != nil {
			break // the run itself may still fit
		}

		r.Pages++
		r.Paged += size
		r.tail = r.tail[size:]
	}

	if r.OrderKey != "" && r.State != flowapi.Done {
		r.Format = formatOrdered
	}

	msg := r.Message
	buf := buffers.Get().(*[]byte)
	defer buffers.Put(buf)
	*buf = append(appendLine((*buf)[:0], &r.Header), r.tail...)
	msg.Payload = *buf

	// As a message, a run that was given up or cancelled counts as failed too. For a run that is running or done, write
	// chooses the state.
	if r.State != flowapi.Running && r.State != flowapi.Done {
		msg.State = codec.Failed
	} else {
		msg.State = 0
	}
	return s.write(msg, r.pinned())
}

// write stores a message. One without a state is in flight if it is pinned, and otherwise done.
func (s store) write(msg codec.Envelope, pinned bool) (cachetypes.Pos, error) {
	if msg.State == 0 {
		msg.State = codec.Done
		if pinned {
			msg.State = codec.InFlight
		}
	}

	buf := buffers.Get().(*[]byte)
	defer buffers.Put(buf)
	b, err := msg.AppendBinary((*buf)[:0])
	if err != nil {
		return cachetypes.Pos{}, err
	}
	*buf = b
	return s.put(context.Background(), msg.ID, b, pinned)
}

// pin protects a page from eviction, or ends that protection.
func (s store) pin(key string, pinned bool) (err error) {
	if page, ok := s.get(key); ok && !page.IsMessage() {
		page.State = 0
		_, err = s.write(page, pinned)
	}
	return err
}

// has reports whether the cache has the message with this id.
func (s store) has(id string) bool {
	return s.named.HasMessage(id)
}

// pinPages calls pin for all pages of a run.
func (s store) pinPages(key string, pages int, pinned bool) error {
	for n := 1; n <= pages; n++ {
		if err := s.pin(pageKey(key, n), pinned); err != nil {
			return err
		}
	}
	return nil
}
