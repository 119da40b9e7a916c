package adapters

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/message/record"
	"github.com/interlok-ha/interlok-ha/profiler"
)

// This file has the table of situations. TestSituations runs each row through each source, and the reference prints the
// table, so a rule of one adapter cannot be missing in the next unnoticed.

// situation is a row of the table.
type situation struct {
	// name completes the heading "situation" in the reference.
	name string
	play func(*scene)
	// outcome applies to each cell that has none of its own.
	outcome outcome

	http, grpc, kafka, nats, watermill, folder cell
}

// cell is what happens in a situation with one source.
type cell struct {
	// answers are what the source gets, in their order. An answer that repeats within one delivery is listed once.
	answers []string
	// outcome is set if it differs on purpose from that of the row. The note then has to give the reason.
	outcome *outcome
	// hasAdvice says that the log and the status name a message that was skipped.
	hasAdvice bool
	// note is a sentence for the reference.
	note string
}

// outcome is what a situation leaves at the receiver and in the cluster.
type outcome struct {
	// charges and shipments count the different idempotency keys that the receiver has got for each effect.
	charges, shipments int
	// repeats counts the calls whose key the receiver already had.
	repeats int
	// stage is that of all messages. It is StageNew if the cluster has no record.
	stage record.Stage
}

func answers(all ...string) cell { return cell{answers: all} }

// because adds a note to a cell.
func (c cell) because(note string) cell {
	c.note = note
	return c
}

// but gives a cell an outcome that differs from that of its row.
func (c cell) but(o outcome, note string) cell {
	c.outcome = &o
	return c.because(note)
}

func (c cell) withAdvice() cell {
	c.hasAdvice = true
	return c
}

var (
	shippedOnce  = outcome{charges: 1, shipments: 1, stage: record.StageDone}
	shippedTwice = outcome{charges: 2, shipments: 2, stage: record.StageDone}

	kettle = parcel{id: "o-17", content: "kettle"}
	teapot = parcel{id: "o-17", content: "teapot"}

	errCarrierDown = errors.New("the carrier is down")
)

var situations = []situation{
	{
		name: "A done message comes again, to the next master.",
		play: func(s *scene) {
			s.deliver(kettle)
			s.changeMaster()
			s.deliver(kettle)
		},
		outcome:   shippedOnce,
		http:      answers("201", "201 replayed"),
		grpc:      answers("OK", "OK replayed"),
		kafka:     answers("commit", "commit"),
		nats:      answers("ack", "ack"),
		watermill: answers("ack", "ack"),
		folder:    answers("done", "done"),
	},
	{
		name: "Its id comes again with other content.",
		play: func(s *scene) {
			s.deliver(kettle)
			s.deliver(teapot)
		},
		outcome:   shippedOnce,
		http:      answers("201", "422"),
		grpc:      answers("OK", "InvalidArgument"),
		kafka:     answers("commit", "commit").withAdvice().because("The id [includes the time](brokers.md#kafka)."),
		nats:      answers("ack", "in progress").because("The second one is [held back](brokers.md#nats)."),
		watermill: answers("ack", "ack").withAdvice(),
		folder:    answers("done", "done").but(shippedTwice, "The id covers the content."),
	},
	{
		name: "The same, with your own `Key` or `ID`.",
		play: func(s *scene) {
			s.choosesID = true
			s.deliver(kettle)
			s.deliver(teapot)
		},
		outcome:   shippedOnce,
		http:      answers("201", "201 replayed").because("Webhooks vary their bodies."),
		grpc:      answers("OK", "InvalidArgument"),
		kafka:     answers("commit", "commit"),
		nats:      answers("ack", "ack"),
		watermill: answers("ack", "ack"),
		folder:    cell{note: "There is no such option."},
	},
	{
		name:      "The sender gives no id.",
		play:      func(s *scene) { s.deliver(parcel{content: "kettle"}) },
		outcome:   outcome{stage: record.StageNew},
		http:      answers("400"),
		grpc:      answers("InvalidArgument"),
		kafka:     answers("commit").but(shippedOnce, "The offset is the id."),
		nats:      answers("ack").but(shippedOnce, "Its sequence is the id."),
		watermill: answers("poison", "ack"),
		folder:    answers("done").but(shippedOnce, "A hash is the id."),
	},
	{
		name: "Shipping fails once with an ordinary error.",
		play: func(s *scene) {
			s.before("ship", failWith(errCarrierDown))
			s.deliver(kettle)
		},
		outcome:   shippedOnce,
		http:      answers("502", "201"),
		grpc:      answers("Internal", "OK"),
		kafka:     answers("commit"),
		nats:      answers("nak", "ack"),
		watermill: answers("nack", "ack"),
		folder:    answers("done"),
	},
	{
		name: "Shipping panics once.",
		play: func(s *scene) {
			s.before("ship", func(context.Context) error { panic("no customer") })
			s.deliver(kettle)
		},
		outcome:   shippedOnce,
		http:      answers("500", "201").because("Your recovery middleware gets the panic."),
		grpc:      answers("Unknown", "OK").because("Without a recovery interceptor, the program ends."),
		kafka:     answers("commit"),
		nats:      answers("nak", "ack"),
		watermill: answers("nack", "ack"),
		folder:    answers("done"),
	},
	{
		name: "Shipping fails permanently, and the message comes again.",
		play: func(s *scene) {
			s.before("ship", failWith(profiler.Permanent(errors.New("no such address"))))
			s.deliver(kettle)
			s.deliver(kettle)
		},
		outcome:   outcome{charges: 1, stage: record.StageFinal},
		http:      answers("404", "404 replayed"),
		grpc:      answers("NotFound", "NotFound replayed"),
		kafka:     answers("commit", "commit"),
		nats:      answers("term", "term"),
		watermill: answers("poison", "ack", "poison", "ack"),
		folder:    answers("error", "error"),
	},
	{
		name: "Shipping fails twice, with `Attempts(2)`.",
		play: func(s *scene) {
			s.options = []profiler.StepOption{profiler.Attempts(2)}
			s.before("ship", failWith(errCarrierDown), failWith(errCarrierDown))
			s.deliver(kettle)
		},
		outcome:   outcome{charges: 1, stage: record.StageGivenUp},
		http:      answers("502", "201").but(shippedOnce, "The caller decides when to stop."),
		grpc:      answers("Internal", "OK").but(shippedOnce, "The caller decides when to stop."),
		kafka:     answers("commit"),
		nats:      answers("nak", "in progress").because("It [waits for you](../brokers.md#retry-a-given-up-message)."),
		watermill: answers("nack", "poison", "ack"),
		folder:    answers("error"),
	},
	{
		name: "A planned stop begins during the charge.",
		play: func(s *scene) {
			begun, release := s.hold("charge")
			await := s.send(kettle)
			begun()
			s.stopAsPlanned(release)
			await()
		},
		outcome:   shippedOnce,
		http:      answers("503", "201"),
		grpc:      answers("Unavailable", "OK"),
		kafka:     answers("commit"),
		nats:      answers("nak", "ack"),
		watermill: answers("nack", "ack"),
		folder:    answers("done"),
	},
	{
		name: "A takeover comes between the shipment and the receiver's answer.",
		play: func(s *scene) {
			shipped := s.withholdAnswer("ship")
			await := s.send(kettle)
			shipped()
			s.changeMaster()
			await()
		},
		outcome:   outcome{charges: 1, shipments: 1, repeats: 1, stage: record.StageDone},
		http:      answers("503", "201"),
		grpc:      answers("Unavailable", "OK"),
		kafka:     answers("commit"),
		nats:      answers("nak", "ack"),
		watermill: answers("nack", "ack"),
		folder:    answers("done"),
	},
	{
		name:      "You cancel the message while shipping hangs.",
		play:      cancelWhileShipping,
		outcome:   outcome{charges: 1, stage: record.StageCancelled},
		http:      answers("422"),
		grpc:      answers("FailedPrecondition"),
		kafka:     answers("commit"),
		nats:      answers("term"),
		watermill: answers("poison", "ack"),
		folder:    answers("error"),
	},
	{
		name: "You then retry it, and it comes again.",
		play: func(s *scene) {
			cancelWhileShipping(s)
			s.retry(kettle)
		},
		outcome:   shippedOnce,
		http:      answers("422", "201"),
		grpc:      answers("FailedPrecondition", "OK"),
		kafka:     answers("commit", "commit"),
		nats:      answers("term", "ack"),
		watermill: answers("poison", "ack", "ack"),
		folder:    answers("error", "done").because("The file returns by itself."),
	},
}

func cancelWhileShipping(s *scene) {
	begun, _ := s.hold("ship")
	await := s.send(kettle)
	begun()
	s.cancel()
	await()
}

// column is a source in the table.
type column struct {
	name string
	open func(*scene) inlet
	cell func(situation) cell
	// hasCaller says that the sender itself gets the answers, so that it notices a message that is not done.
	hasCaller bool
}

var columns = []column{
	{"HTTP", openHTTP, func(s situation) cell { return s.http }, true},
	{"gRPC", openGRPC, func(s situation) cell { return s.grpc }, true},
	{"Kafka", openKafka, func(s situation) cell { return s.kafka }, false},
	{"NATS", openNATS, func(s situation) cell { return s.nats }, false},
	{"Watermill", openWatermill, func(s situation) cell { return s.watermill }, false},
	{"folder", openFolder, func(s situation) cell { return s.folder }, false},
}

// TestSituations is not parallel to other tests, because it diverts the default logger.
func TestSituations(t *testing.T) {
	log := captureLog(t)
	natsURL := startEmbeddedNATS(t)

	var cells sync.WaitGroup // They mostly wait, so they all run at once.
	for number, row := range situations {
		for _, source := range columns {
			want := source.cell(row)
			if want.answers == nil {
				if want.note == "" {
					t.Errorf("%s has neither answers nor a note in the row %q", source.name, row.name)
				}
				continue
			}

			cells.Go(func() {
				t.Run(row.name+"/"+source.name, func(t *testing.T) {
					s := newScene(t, fmt.Sprintf("%s-%02d", source.name, number), log, natsURL)
					s.inlet = source.open(s)
					defer s.end()

					row.play(s)
					s.judge(source, row.outcome, want)
				})
			})
		}
	}

	cells.Go(func() {
		t.Run("a message of NATS is held back until it is deleted", func(t *testing.T) {
			s := newScene(t, "held", log, natsURL)
			s.inlet = openNATS(s)
			defer s.end()
			playHeldBack(s)
		})
	})
	cells.Wait()
}

// playHeldBack lets the next master receive two messages with a done id, of which only the first is a repetition.
func playHeldBack(s *scene) {
	s.deliver(kettle)
	s.changeMaster()
	s.deliver(kettle)
	s.deliver(teapot)

	if want := []string{"ack", "ack", "in progress"}; !slices.Equal(s.answers, want) || s.outcome() != shippedOnce {
		s.t.Errorf("answers = %q with the outcome %q, want %q and one shipment", s.answers, s.outcome(), want)
	}
	const want = `the message 3 of the stream held, with the id "o-17"; nats stream rmm held 3`
	if got := s.heldBack(); got != want {
		s.t.Errorf("the report = %q, want %q", got, want)
	}

	stream := must(s.inlet.(*natsInlet).js.Stream(s.t.Context(), s.name))
	check(s.t, stream.DeleteMsg(s.t.Context(), 3))
	s.await("the report ends", func() bool { return s.heldBack() == "" })
}

// judge compares a scene that has been played with its cell. usual is the outcome of the cell's row.
func (s *scene) judge(source column, usual outcome, want cell) {
	if want.hasAdvice {
		s.await("the master has the advice", s.hasAdvice)
	}
	s.stop()

	if s.hasAdvice() && !want.hasAdvice {
		s.t.Error("the master has advice about a reused id, want none")
	}

	if !slices.Equal(s.answers, want.answers) {
		s.t.Errorf("answers = %q, want %q", s.answers, want.answers)
	}

	got, wanted := s.outcome(), *cmp.Or(want.outcome, &usual)
	if got != wanted {
		s.t.Errorf("outcome = %q, want %q", got, wanted)
	}

	// No cell may lose work without a trace. With its own ids, the program has declared what a duplicate is.
	isWorkLeft := got.shipments < len(s.sent) && !s.choosesID
	if isWorkLeft && !source.hasCaller && !s.hasWarned() {
		s.t.Errorf("%d of %d messages were shipped, and the log has no warning", got.shipments, len(s.sent))
	}
}
