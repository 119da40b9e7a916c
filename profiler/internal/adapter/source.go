package adapter

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"sync/atomic"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
	"github.com/interlok-ha/interlok-ha/internal/message/notices"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

const (
	// CheckInterval is how often a consumer checks its source. The clients of brokers retry in silence, so without a
	// check a lost broker would look like a quiet one.
	CheckInterval = 5 * time.Second
	// CheckTimeout limits one check.
	CheckTimeout = 10 * time.Second
	// MaxAdvice is how many bytes of advice the status shows.
	MaxAdvice = notices.MaxSourceError

	// logInterval is how often a lasting error is logged.
	logInterval = 30 * time.Second
)

// ErrAwaited is wrapped by the error for a topic or stream that is missing, and that the consumer has never read.
var ErrAwaited = errors.New("does not exist yet")

// ErrAbsent is a special case of ErrAwaited, which it wraps and whose text it has. It means that a topic or stream does
// not exist yet, and that the consumer has nothing else to read.
var ErrAbsent = fmt.Errorf("%w", ErrAwaited)

// lastSource is the number of the program's latest Source.
var lastSource atomic.Uint64

// Source reports to the log and to the instance whether a consumer can read. One goroutine uses it at a time.
type Source struct {
	workflow *Workflow
	number   uint64
	// Either brokers or folder is set.
	brokers, folder string
	// clean prepares the text of an error for the log and the status, and cuts it to limit bytes.
	clean func(text string, limit int) string

	// state is that of the latest report, and since is when it began.
	state call.SourceState
	since time.Time
	// sent and logged are the times of the latest call to the instance, and of the latest warning.
	sent, logged time.Time
	// advice and redelivery are the arguments of Describe.
	advice     Advice
	redelivery time.Duration
	// heldBack and discard are the arguments of HoldBack.
	heldBack, discard string
	// waitingFiles is the argument of CountWaiting.
	waitingFiles int
}

// Source returns the source with the given addresses. The caller closes it when it stops consuming.
func (w *Workflow) Source(brokers []string) *Source {
	addresses := redact(strings.Join(brokers, ", "), ledger.MaxName)
	return &Source{workflow: w, number: lastSource.Add(1), brokers: addresses, clean: redact}
}

// Folder is like Source for a folder. Its errors are not redacted, because the id of a file looks like a password
// before a host.
func (w *Workflow) Folder(dir string) *Source {
	return &Source{workflow: w, number: lastSource.Add(1), folder: record.Cut(dir, ledger.MaxName), clean: record.Cut}
}

// Advice is what the status says about a source that can be read.
type Advice struct {
	// Cause says which data may have been missed, or how the broker's settings differ from the program's.
	Cause string
	// Remedy may be empty. It is a sentence for a folder, and a command for a broker.
	Remedy string
}

// Describe sets two details that later calls of Report send to the instance. redelivery is how long an unfinished
// message may wait until the broker delivers it again. Either may be zero.
func (s *Source) Describe(advice Advice, redelivery time.Duration) {
	s.advice = advice
	s.redelivery = redelivery
}

// HoldBack names the messages that stay unacknowledged because their ids are known with other content, and the command
// that discards the first of them. Both are empty if there are none. Later calls of Report send them to the instance.
func (s *Source) HoldBack(what, discard string) {
	what = record.Cut(what, MaxAdvice)
	if what != s.heldBack {
		s.sent = time.Time{} // The next report is sent at once.
	}

	s.heldBack = what
	s.discard = record.Cut(discard, MaxAdvice)
}

// CountWaiting sets how many files wait behind a failing one. Later calls of Report send that to the instance.
func (s *Source) CountWaiting(files int) { s.waitingFiles = files }

// Report records why the consumer cannot read, or with nil that it can. That state lasts until the next report. Report
// does nothing after the end of ctx, and is cheap enough to be called for each message.
func (s *Source) Report(ctx context.Context, err error) {
	if ctx.Err() != nil {
		return
	}

	now := time.Now()
	state := call.Reading
	text := ""
	if err != nil {
		state = call.Unreadable
		text = s.clean(err.Error(), notices.MaxSourceError)
	}
	if errors.Is(err, ErrAbsent) {
		state = call.Absent
	} else if errors.Is(err, ErrAwaited) {
		state = call.Waiting
	}

	if state != s.state {
		if err == nil && s.state != "" {
			s.workflow.Log.Info(s.workflow.adapter+": the source can be read now", "brokers", s.address())
		}
		s.state = state
		s.since = now
		s.sent = time.Time{}
		s.logged = time.Time{}
	}

	if err != nil && now.Sub(s.logged) >= logInterval {
		s.logged = now
		s.workflow.Log.Warn(s.workflow.adapter+": the source cannot be read", "brokers", s.address(), "error", text)
	}

	// An unchanged state is sent again, because the instance forgets it if the program's stream breaks.
	if err != nil || now.Sub(s.sent) >= CheckInterval {
		s.sent = now
		c := call.Source{State: state, Error: text, Redelivery: s.redelivery, Lasted: now.Sub(s.since)}
		c.HeldBack = s.heldBack
		c.Discard = s.discard
		if err == nil {
			c.WaitingFiles = s.waitingFiles
			c.Advice = record.Cut(s.advice.Cause, MaxAdvice)
			c.Remedy = record.Cut(s.advice.Remedy, MaxAdvice)
		}
		s.send(ctx, &c)
	}
}

// Close removes the source from the status of the instance, together with any error that it has reported.
func (s *Source) Close(ctx context.Context) {
	_ = s.workflow.step.ForAdapter().Notify(ctx, &call.SourceEnd{Consumer: s.number}) // See send.
}

// send passes a report to the instance, and ignores errors. After an error, only the log has the report.
func (s *Source) send(ctx context.Context, c *call.Source) {
	c.Consumer = s.number
	c.Workflow = s.workflow.step.Name()
	c.Brokers = s.brokers
	c.Folder = s.folder
	_ = s.workflow.step.ForAdapter().Notify(ctx, c)
}

// address names the source in the log.
func (s *Source) address() string {
	if s.folder != "" {
		return "file://" + s.folder
	}
	return s.brokers
}

// Missing returns the error for a topic, partition or stream that does not exist.
func Missing(what string, wasRead bool) error {
	if wasRead {
		return fmt.Errorf("%s does not exist any more", what)
	}
	return fmt.Errorf("%s %w", what, ErrAwaited)
}

// credentials matches the user, password or token before the host of an address, and the query of a URL.
var credentials = regexp.MustCompile(`(\w+://)?[^\s"]*@|\?[^\s"]+`)

// redact returns text without credentials, in at most limit bytes.
func redact(text string, limit int) string {
	return record.Cut(credentials.ReplaceAllString(text, "$1"), limit)
}
