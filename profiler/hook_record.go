package profiler

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"
	"unicode/utf8"

	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/delivery"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
	"github.com/interlok-ha/interlok-ha/internal/message/stream"
)

// This file translates the starts and ends of steps into calls of the ledger, which decides all that concerns the state
// of a message. The calls are the same whether the ledger is in this process or in an instance.

// maxStoredPayload is the largest payload that the ledger receives, in bytes.
const maxStoredPayload = 256 << 10

var errTooManyProducers = errors.New("the record of its message has no room for a producer with a further name; " +
	"use fewer names, or make several messages")

// recording is the connection of one attempt of a workflow with its message in the ledger.
type recording struct {
	profiler *Profiler
	id       string
	workflow string
	number   uint64 // identifies the attempt in the calls
	caller   ledger.Caller
	until    func() time.Time // returns until when this instance is sure to be master
	// err is why the ledger has not recorded the start. The workflow runs all the same, but its producers do not.
	err error

	// open is done when the ledger has answered the end of the workflow.
	open sync.WaitGroup
	// starting counts the producers that wait for their commit. The end of the workflow must not overtake them.
	starting sync.WaitGroup
	// hasProducer says that a producer was called, even if it was refused.
	hasProducer atomic.Bool

	mu sync.Mutex // guards the fields below
	// isInterrupted says that the fenced step which ended last has failed after its lease had expired.
	isInterrupted bool
	// fenced has the functions that cancel the running fenced steps, by their entry.run.
	fenced map[string]context.CancelCauseFunc
	// delayedEnd is the end of a failed workflow that waits for those steps, or nil.
	delayedEnd *call.End
}

// beginRecord asks the ledger to begin a message whose first step is s. After an error the step must not run.
func (s *Step) beginRecord(ctx context.Context, id string, payload []byte) (*recording, error) {
	p := s.profiler
	if err := p.awaitMastership(ctx); err != nil {
		return nil, s.beginError(id, err)
	}

	r := &recording{profiler: p, id: id, workflow: s.name, number: call.NewNumber()}
	answer, err := r.begin(ctx, s, payload)
	if err != nil {
		p.warnOfLostRecord(id, err)
	}

	needsRecord := s.refusesDuplicates() || s.fenced
	switch {
	case err != nil && (needsRecord || errors.As(err, new(stream.VersionError))):
		return nil, s.beginError(id, err)
	case err != nil:
		r.err = fmt.Errorf("its message was not recorded: %w", err)
	case answer.State == ledger.AnswerCompleted:
		return nil, &DuplicateError{ID: id, Done: true}
	case answer.State != "" && s.refusesDuplicates():
		return nil, &DuplicateError{ID: id}
	case answer.State != "":
		return nil, fmt.Errorf("profiler: %.64q does not run, because %w; pass on the context of the workflow that "+
			"has it, wait for that workflow, or use another id", s.name, &DuplicateError{ID: id})
	}

	if answer.WhyNotRemembered != "" {
		s.warnOfRemember(answer.WhyNotRemembered)
	}
	r.until = answer.Until
	return r, nil
}

// begin sends the start of the workflow s.
func (r *recording) begin(ctx context.Context, s *Step, payload []byte) (_ ledger.Answer, err error) {
	if !s.profiler.canRecord(r.id) {
		return ledger.Answer{}, fmt.Errorf("the id %.64q must be UTF-8 of at most %d bytes; encode or hash it",
			r.id, call.MaxReported)
	}
	if r.caller, err = s.profiler.dial(ctx); err != nil {
		return ledger.Answer{}, err
	}

	c := call.BeginReport{Delivery: r.number, Message: r.id, Interrupt: r.interrupt}
	c.Workflow = s.storedName(call.MaxReported)
	c.Instance = record.Cut(s.instance, call.MaxReported)
	if len(payload) <= maxStoredPayload {
		c.Payload = payload
	}
	c.Undeclared = s.kind == Workflow && s.repetition == undeclared
	if s.refusesDuplicates() {
		c.Once = true
		c.Remember = s.remember
	}
	return r.caller.Call(&c)
}

// beginError returns the error for a message whose start has failed.
func (s *Step) beginError(id string, cause error) error {
	return fmt.Errorf("profiler: %.64q does not run for the message %.64q: %w", s.name, id, cause)
}

// canRecord reports whether the ledger can store id as that of a message or a parcel. One in this process accepts any
// bytes.
func (p *Profiler) canRecord(id string) bool {
	return isReportable(id) || (p.deliveries.session != nil && len(id) <= call.MaxReported)
}

// isReportable is like canRecord for the ledger of an instance in another process.
func isReportable(id string) bool { return len(id) <= call.MaxReported && utf8.ValidString(id) }

// storedName returns the name of the step as the ledger accepts it.
func (s *Step) storedName(limit int) string { return cmp.Or(record.Cut(s.name, limit), "unnamed") }

// storedKinds has the value of call.Step.Kind for each kind.
var storedKinds = map[Kind]string{
	Channel: "channel", Workflow: "workflow", Consumer: "consumer", Service: "service", Producer: "producer",
}

// storedKind returns the kind of the step as the ledger accepts it. An unknown kind counts as a service.
func (s *Step) storedKind() string { return cmp.Or(storedKinds[s.kind], storedKinds[Service]) }

// post sends a call of this attempt whose answer nobody needs.
func (r *recording) post(c call.Call) {
	if r.err == nil {
		r.caller.Post(c)
	}
}

// beginStep sends the start of a step that publishes nothing.
func (r *recording) beginStep(s *Step, run string) {
	c := call.Step{Delivery: r.number, Kind: s.storedKind(), Name: s.storedName(call.MaxReported), Run: run}
	c.Instance = record.Cut(s.instance, call.MaxReported)
	r.post(&c)
}

// beginProducer waits until the start of a producer is committed. After an error, the ledger expects no end of it.
func (r *recording) beginProducer(s *Step, run, parcel string) error {
	if r.err != nil {
		return r.err
	}
	r.hasProducer.Store(true)

	c := call.Publish{Delivery: r.number, Name: s.storedName(call.MaxReported), Run: run, Parcel: parcel}
	c.Instance = record.Cut(s.instance, call.MaxReported)
	c.OnSlave = s.fenced && !s.alone
	c.Listed = parcel != "" && !s.fenced

	answer, err := r.caller.Call(&c)
	switch {
	case err != nil:
		return err
	case answer.State == ledger.Cancelled:
		return delivery.ErrCancelled
	case answer.State == ledger.Undeclared:
		return undeclaredError(r.workflow)
	case answer.State == ledger.Full:
		return errTooManyProducers
	case answer.State != "":
		return fmt.Errorf("the instance has answered %.64q", answer.State)
	}
	return nil
}

// end sends the end of the workflow. It returns an error if the workflow has published, and its end is not committed,
// or if it has ignored that it must not publish.
//
// A failed message stays reserved until its fenced steps have ended, because its next attempt would repeat them.
func (r *recording) end(c call.End) error {
	r.starting.Wait()
	if r.err != nil {
		return nil
	}

	r.mu.Lock()
	if c.Outcome == call.Failed && len(r.fenced) > 0 {
		r.delayedEnd = new(c)
		r.mu.Unlock()
		return nil
	}
	if c.Outcome == call.Failed && r.isInterrupted {
		c.Outcome = call.Interrupted
	}
	r.mu.Unlock()

	answer, err := r.caller.Call(&c)
	switch {
	case answer.State == ledger.Undeclared:
		return fmt.Errorf("profiler: the message %.64q has failed: %w", r.id, undeclaredError(r.workflow))
	case err == nil:
		return nil
	case r.hasProducer.Load():
		return unrecorded(r.id, err)
	}
	r.profiler.warnOfLostRecord(r.id, err)
	return nil
}

// warnOfLostRecord logs a failed start or end of a workflow, whose caller may not see the error. Only the first
// such failure is logged.
func (p *Profiler) warnOfLostRecord(id string, err error) {
	if !p.warnedOfLostRecord.Swap(true) {
		p.warn(fmt.Sprintf("profiler: the message %.64q was not recorded: %v; further ones are not logged", id, err))
	}
}

// entry is what the ledger has received of a running step. The zero value stands for a step that it does not know.
type entry struct {
	// The step belongs either to a delivery or to a record.
	delivered *attempt
	record    *recording

	run    string // its call.Step.Run; empty for a workflow that is not also a producer
	parcel string // the parcel whose record ends with this fenced step, or ""
	// prolongs is nil unless the step is an inner workflow that keeps this message in flight.
	prolongs *message
	// isProducer says that the step has begun with call.Publish, and endsMessage that it has begun its message.
	isProducer, endsMessage bool
	// release is nil unless the step is fenced. It is called after the ledger has received the step's outcome.
	release func(hasFailed bool)
}

// end sends the end of the step, which has completed if failure is empty. It returns the error of record.end.
func (e *entry) end(failure string, took time.Duration) error {
	if e.delivered == nil && e.record == nil && e.release == nil {
		return nil
	}

	end := call.End{Outcome: call.Completed, Took: took}
	if failure != "" {
		end.Outcome = call.Failed
		end.Error = record.Cut(failure, ledger.MaxError)
	}

	if e.delivered != nil {
		end.Delivery = e.delivered.number
		e.delivered.caller.Post(new(e.stepEnd(&end)))
	} else if e.record != nil {
		end.Delivery = e.record.number
		e.postEnd(&end)
	}
	if e.release != nil {
		e.release(failure != "")
	}

	if e.prolongs != nil {
		return e.prolongs.endInner(failure)
	}
	if !e.endsMessage {
		return nil
	}

	defer e.record.open.Done()
	return e.record.end(end)
}

// stepEnd returns the end of a step that is no producer of a reported message, with the outcome in end.
func (e *entry) stepEnd(end *call.End) call.StepEnd {
	return call.StepEnd{Delivery: end.Delivery, Run: e.run, Outcome: end.Outcome, Error: end.Error, Took: end.Took}
}

// postEnd sends the end of a reported message's step, with the outcome in end.
func (e *entry) postEnd(end *call.End) {
	switch {
	case e.run == "": // The step is only the workflow.
	case e.isProducer:
		e.record.post(&call.PublishEnd{
			Delivery: end.Delivery,
			Run:      e.run,
			Parcel:   e.parcel,
			Outcome:  end.Outcome,
			Error:    end.Error,
			Took:     end.Took,
		})
	default:
		e.record.post(new(e.stepEnd(end)))
	}
}
