package ledger_test

import (
	"cmp"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/ledger"
	"github.com/interlok-ha/interlok-ha/internal/ledger/memory"
)

// fingerprintedTry is one delivery of a request, with the answer that its begin should get.
type fingerprintedTry struct {
	fingerprint string
	orderless   uint64
	hasEffect   bool
	// name and id are those of the effect. The default name is ship.
	name, id string
	// result is that of the effect. Without one the effect fails.
	result string
	// If the field inner is set, the handler delivers another message after its effect. The field is the call that
	// reports this inner delivery to the ledger.
	inner *ledger.Call
	// bodySize is that of the reply with which the request is done. With 0 the delivery fails.
	bodySize int
	want     ledger.AnswerState
}

func (try fingerprintedTry) run(t *testing.T, s *ledger.Session) {
	t.Helper()
	call := func(c ledger.Call) ledger.AnswerState {
		c, err := ledger.ParseLine(c.AppendLine(nil))
		if err != nil {
			t.Fatal(err)
		}
		answer, err := s.Call(c)
		if err != nil {
			t.Fatal(err)
		}
		return answer.State
	}

	begin := ledger.Call{Op: ledger.OpBegin, Mode: ledger.Repeats, Workflow: "orders", Message: "o-17"}
	begin.Fingerprint, begin.Orderless = try.fingerprint, try.orderless
	if got := call(begin); got != try.want {
		t.Fatalf("the try %+v gets the state %q", try, got)
	}
	if try.want != "" {
		return
	}

	if try.hasEffect {
		name := cmp.Or(try.name, "ship")
		call(ledger.Call{Op: ledger.OpEffect, Effect: name, EffectID: try.id})

		end := ledger.Call{Op: ledger.OpEffectEnd, Mode: ledger.Failed, Effect: name, EffectID: try.id}
		if try.result != "" {
			end.Mode = ledger.Completed
			end.Result = []byte(try.result)
		}
		call(end)
	}

	if try.inner != nil {
		call(*try.inner)
	}

	end := ledger.Call{Op: ledger.OpEnd, Mode: ledger.Failed}
	if try.bodySize > 0 {
		end.Mode = ledger.Completed
		end.Reply.Body = make([]byte, try.bodySize)
	}
	call(end)
}

func TestSecondFingerprint(t *testing.T) {
	const roomForBodies = 1000
	innerBegins := &ledger.Call{Op: ledger.OpInner}
	innerCompletes := &ledger.Call{Op: ledger.OpInner, Mode: ledger.Completed}

	for name, tries := range map[string][]fingerprintedTry{
		"a repetition has another order": {
			{fingerprint: "ab", orderless: 7, hasEffect: true},
			{fingerprint: "ac", orderless: 8, want: ledger.Differs},
			{fingerprint: "ba", orderless: 7, bodySize: 200},
			{fingerprint: "ba", orderless: 7, want: ledger.AnswerCompleted},
		},
		"the id of an effect is a position in a list, which counts until the request is done": {
			{fingerprint: "ab", orderless: 7, hasEffect: true, id: "0"},
			{fingerprint: "ba", orderless: 7, want: ledger.Differs},
			{fingerprint: "ab", orderless: 7, bodySize: 200},
			{fingerprint: "ba", orderless: 7, want: ledger.AnswerCompleted},
		},
		"the name of an effect has a position": {
			{fingerprint: "ab", orderless: 7, hasEffect: true, name: "ship-line-1"},
			{fingerprint: "ba", orderless: 7, want: ledger.Differs},
		},
		"the result of an effect has a list": {
			{fingerprint: "ab", orderless: 7, hasEffect: true, result: `{"prices":["low","high"]}`},
			{fingerprint: "ba", orderless: 7, want: ledger.Differs},
			{fingerprint: "ab", orderless: 7},
		},
		"the result of an effect is a position": {
			{fingerprint: "ab", orderless: 7, hasEffect: true, result: "0"},
			{fingerprint: "ba", orderless: 7, want: ledger.Differs},
		},
		"the result of an effect has positions as its keys": {
			{fingerprint: "ab", orderless: 7, hasEffect: true, result: `{"0":"low"}`},
			{fingerprint: "ba", orderless: 7, want: ledger.Differs},
		},
		"the positions belong to the order in which they were recorded": {
			{fingerprint: "ab", orderless: 7, hasEffect: true, name: "charge"},
			{fingerprint: "ba", orderless: 7, hasEffect: true, id: "0"},
			{fingerprint: "ab", orderless: 7, want: ledger.Differs},
			{fingerprint: "ba", orderless: 7},
		},
		"so does a list in a result": {
			{fingerprint: "ab", orderless: 7, hasEffect: true},
			{fingerprint: "ba", orderless: 7, hasEffect: true, result: "[3,5]"},
			{fingerprint: "ab", orderless: 7, want: ledger.Differs},
			{fingerprint: "ba", orderless: 7},
		},
		"an inner delivery has begun, which still counts after a try without one": {
			{fingerprint: "ab", orderless: 7, hasEffect: true, inner: innerBegins},
			{fingerprint: "ab", orderless: 7},
			{fingerprint: "ba", orderless: 7, want: ledger.Differs},
			{fingerprint: "ab", orderless: 7, bodySize: 200},
			{fingerprint: "ba", orderless: 7, want: ledger.AnswerCompleted},
		},
		"the library of release 0.12.0 reports only the end of an inner delivery": {
			{fingerprint: "ab", orderless: 7, hasEffect: true, inner: innerCompletes},
			{fingerprint: "ba", orderless: 7, want: ledger.Differs},
		},
		"inner deliveries belong to the order in which they began": {
			{fingerprint: "ab", orderless: 7, hasEffect: true},
			{fingerprint: "ba", orderless: 7, inner: innerBegins},
			{fingerprint: "ab", orderless: 7, want: ledger.Differs},
			{fingerprint: "ba", orderless: 7},
		},
		"the id of an effect is the key of a map": {
			{fingerprint: "ab", orderless: 7, hasEffect: true, id: "apple", result: `"receipt-1"`},
			{fingerprint: "ba", orderless: 7},
		},
		"the library is put back": {
			{fingerprint: "ab", orderless: 7, hasEffect: true},
			{fingerprint: "ba", orderless: 7},
			{fingerprint: "ab"},
			{fingerprint: "ba", want: ledger.Differs},
			{fingerprint: "ba", orderless: 7},
		},
		"an earlier release has written the record": {
			{fingerprint: "ab", hasEffect: true},
			{fingerprint: "ba", orderless: 7, want: ledger.Differs},
			{fingerprint: "ab", orderless: 7},
			{fingerprint: "ba", orderless: 7},
		},
		"a corrected request replaces both": {
			{fingerprint: "ab", orderless: 7},
			{fingerprint: "c", hasEffect: true},
			{fingerprint: "ab", orderless: 7, want: ledger.Differs},
		},
		"it counts as a part of the body, and is dropped with it": {
			{fingerprint: "ab", orderless: 7, bodySize: roomForBodies},
			{fingerprint: "ba", orderless: 7, want: ledger.Differs},
			{fingerprint: "ab", orderless: 7, want: ledger.AnswerCompleted},
		},
	} {
		t.Run(name, func(t *testing.T) {
			cluster := memory.Cluster{Limits: ledger.Limits{Bodies: roomForBodies}}
			s := ledger.New(cluster.Promote(false)).NewSession()
			defer s.Close()
			for _, try := range tries {
				try.run(t, s)
			}
		})
	}
}

func TestSecondFingerprintFollowsTheReleasedFields(t *testing.T) {
	j := ledger.Journal{Sender: ledger.Sender{Fingerprint: "ab", Orderless: 7}}
	const released = "\x00\x00\x02ab\x00\x00\x00\x00"
	if got, want := string(j.Append(nil)), "\x80\x80\x40"+released+"\x07"; got != want {
		t.Errorf("the journal = %q, want %q", got, want)
	}

	archived := j.Summary()
	if got, want := string(archived.Append(nil)), "\x00"+released; got != want {
		t.Errorf("the archived journal = %q, want %q", got, want)
	}
}

func TestBeginOfAnInnerDeliveryIsStoredAtOnce(t *testing.T) {
	var cluster memory.Cluster
	begin := ledger.Call{Op: ledger.OpBegin, Mode: ledger.Repeats, Workflow: "orders", Message: "o-17"}
	begin.Fingerprint, begin.Orderless = "ab", 7

	// The master dies in the first effect of the inner message.
	s := ledger.New(cluster.Promote(false)).NewSession()
	defer s.Close()
	for _, c := range []ledger.Call{
		begin,
		{Op: ledger.OpEffect, Effect: "charge"},
		{Op: ledger.OpInner},
		{Op: ledger.OpBegin, Delivery: 1, Workflow: "parcels", Message: "o-17/0"},
		{Op: ledger.OpEffect, Delivery: 1, Effect: "ship"},
	} {
		if _, err := s.Call(c); err != nil {
			t.Fatal(err)
		}
	}

	next := ledger.New(cluster.Promote(false)).NewSession()
	defer next.Close()
	fingerprintedTry{fingerprint: "ba", orderless: 7, want: ledger.Differs}.run(t, next)
}

func TestHasInnerIsOnlyAFlag(t *testing.T) {
	j := ledger.Journal{Sender: ledger.Sender{Fingerprint: "ab", Orderless: 7, HasInner: true}}
	const want = "\x80\x80\xc0\x01\x00\x00\x02ab\x00\x00\x00\x00\x07"
	if got := string(j.Append(nil)); got != want {
		t.Errorf("the journal = %q, want %q", got, want)
	}
}

func TestChangeAfterAnInnerDeliveryRunsAndIsReported(t *testing.T) {
	inner := &ledger.Call{Op: ledger.OpInner, Mode: ledger.Completed}
	for name, c := range map[string]struct {
		first, second fingerprintedTry
		wantReport    bool
	}{
		"another order in Protocol Buffers": {
			first:      fingerprintedTry{fingerprint: "ab", orderless: 7, inner: inner},
			second:     fingerprintedTry{fingerprint: "ba", orderless: 7},
			wantReport: true,
		},
		"another order in JSON": {
			first:      fingerprintedTry{fingerprint: "ab", inner: inner},
			second:     fingerprintedTry{fingerprint: "ba"},
			wantReport: true,
		},
		"the same request": {
			first:  fingerprintedTry{fingerprint: "ab", inner: inner},
			second: fingerprintedTry{fingerprint: "ab"},
		},
		"no inner delivery": {
			first:  fingerprintedTry{fingerprint: "ab"},
			second: fingerprintedTry{fingerprint: "ba"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			var cluster memory.Cluster
			l := ledger.New(cluster.Promote(false))
			s := l.NewSession()
			defer s.Close()
			c.first.run(t, s)
			c.second.run(t, s)

			got := l.Mistakes()
			if isReported := len(got) == 1 && got[0].Kind == ledger.ChangedAfterInner; isReported != c.wantReport {
				t.Errorf("the mistakes are %+v, want a report = %v", got, c.wantReport)
			}
		})
	}
}
