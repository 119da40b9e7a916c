package mirror

import (
	"bytes"
	"testing"
)

// A killed master often has a last step on its disk that its successor lacks. That is no loss, but a signal is one.
func TestUnfinishedRunStandsForAVersionWithTheSameRequests(t *testing.T) {
	const (
		header = `{"flow":1,"inputDigest":"a"}` + "\n"
		paged  = `{"flow":1,"inputDigest":"a","pages":1}` + "\n"
		page   = `{"flow":1}` + "\n"
		step   = `{"type":"completed","step":"s#1"}` + "\n"
		paid   = `{"type":"signal","at":1,"step":"paid","key":"k"}` + "\n"
		resent = `{"type":"signal","at":2,"step":"paid","key":"k"}` + "\n"
		valued = `{"type":"signal","step":"paid","key":"k","value":1}` + "\n"
		cancel = `{"type":"cancelling"}` + "\n"
	)
	run := func(payload string) []byte {
		b, _ := Message{ID: "flow/w/1", State: InFlight, Payload: []byte(payload)}.MarshalBinary()
		return b
	}

	for _, tt := range []struct {
		name, ours, theirs string
		stands             bool
	}{
		{"a step is missing", header, header + step, true},
		{"the signal was sent again", header + resent, header + paid + step, true},
		{"a signal is missing", header + step, header + paid, false},
		{"a second signal is missing", header + paid, header + paid + resent, false},
		{"a signal has another value", header + paid, header + valued, false},
		{"a cancel is missing", header, header + cancel, false},
		{"the input differs", header, `{"flow":1,"inputDigest":"b"}`, false},
		{"a further page may have a signal", header, paged, false},
		{"a step is missing after a page", paged, paged + step, true},
		{"a signal is missing after a page", paged, paged + paid, false},
		{"a page lacks a step", page + paid, page + paid + step, true},
		{"a page lacks a signal", page + step, page + paid, false},
	} {
		merged, inFlight := merge(run(tt.ours), run(tt.theirs))
		if inFlight != tt.stands || (merged != nil) != tt.stands || (tt.stands && !bytes.Equal(merged, run(tt.ours))) {
			t.Errorf("%s: the result is %q, in flight: %t; want the master's: %t", tt.name, merged, inFlight, tt.stands)
		}
	}
}
