package adapter

import (
	"strconv"
	"testing"
)

func TestPayloadsHasTheLatestIDsAndIsBounded(t *testing.T) {
	for _, c := range []struct {
		earlier, later int
		wantKnown      bool
	}{
		{earlier: 0, later: 19_999, wantKnown: true},
		{earlier: 0, later: 20_000, wantKnown: false},
		{earlier: 9_999, later: 10_000, wantKnown: true},
		{earlier: 9_999, later: 10_001, wantKnown: false},
	} {
		var done Payloads
		for i := range c.earlier {
			done.Done("earlier-"+strconv.Itoa(i), nil)
		}
		done.Done("o-17", []byte("kettle"))
		for i := range c.later {
			done.Done("later-"+strconv.Itoa(i), nil)
		}

		if got := done.differs("o-17", []byte("lamp")); got != c.wantKnown {
			t.Errorf("differs between %d and %d other ids = %v, want %v", c.earlier, c.later, got, c.wantKnown)
		}
	}
}

// A new master has not seen the first message, but can compare two duplicates.
func TestPayloadsComparesWithTheFirstDuplicate(t *testing.T) {
	var done Payloads
	for i, c := range []struct {
		payload string
		want    bool
	}{{"kettle", false}, {"kettle", false}, {"lamp", true}, {"kettle", false}} {
		if got := done.differs("o-17", []byte(c.payload)); got != c.want {
			t.Errorf("differs for duplicate %d, a %s, = %v, want %v", i+1, c.payload, got, c.want)
		}
	}
}

// Two messages of NATS can differ only in their subjects, and two records of Kafka only in their keys.
func TestEachPartOfAPayloadCounts(t *testing.T) {
	var done Payloads
	done.Done("o-17", []byte("paid"), []byte("kettle"))

	for _, c := range []struct {
		subject, data string
		want          bool
	}{
		{"paid", "kettle", false},
		{"sent", "kettle", true},
		{"paid", "lamp", true},
		{"kettle", "paid", true},
		{"paidk", "ettle", true},
	} {
		if got := done.differs("o-17", []byte(c.subject), []byte(c.data)); got != c.want {
			t.Errorf("differs for %q and %q = %v, want %v", c.subject, c.data, got, c.want)
		}
	}
}
