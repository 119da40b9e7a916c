package history

import (
	"slices"
	"testing"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
	"github.com/interlok-ha/interlok-ha/mirror"
)

// delivered returns a delivery in flight with this journal, whose last attempt began in the epoch 2.
func delivered(t *testing.T, id, failure string, j record.Journal) mirror.Message {
	envelope := codec.Envelope{ID: id, State: codec.InFlight, Error: failure, Epoch: 2, Instance: "b"}
	envelope.SetJournal(&record.Record{Journal: j})
	value, _ := envelope.MarshalBinary()

	m, err := mirror.Unmarshal(value)
	if err != nil || !m.Delivered() {
		t.Fatalf("the message %s is no delivery: %v", id, err)
	}
	return m
}

func TestHistoryLeavesOutRequestsThatHadFailedEarlier(t *testing.T) {
	request := record.Journal{Sender: record.Sender{Source: record.Repeats, Fingerprint: "f"}}
	running := request
	running.Open = true

	h, c := inherit(t, 0,
		delivered(t, "failed", "status 502", request),
		delivered(t, "owing", "an undo is owed: no; deliver it again", request),
		delivered(t, "record", "no", record.Journal{Sender: record.Sender{Source: record.Ordered}}),
		delivered(t, "resumed", "no", record.Journal{Sender: record.Sender{Resumed: true}}),
		delivered(t, "running", "status 502", running),
		delivered(t, "stopped", "the service is being handed over; deliver it again", request))
	h.RecordLeftovers(c)

	term := h.View().Terms[0]
	want := []string{"record", "resumed", "running", "stopped"}
	if term.InFlight != len(want) || !slices.Equal(slices.Sorted(slices.Values(term.Messages)), want) {
		t.Errorf("the term has inherited %d messages, %q, want %q", term.InFlight, term.Messages, want)
	}

	entries, _ := c.Named(cache.DefaultName)
	later := withoutEarlierFailures([]string{"running", "stopped"}, entries, 3)
	if !slices.Equal(later, []string{"running"}) {
		t.Errorf("the takeover after that has inherited %q, want only the running one", later)
	}
}
