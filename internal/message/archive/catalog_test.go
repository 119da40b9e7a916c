package archive

import (
	"fmt"
	"math"
	"testing"
	"time"
)

const minute = 60 * second

var orders = []byte("orders")

func promiseAt(d string, at, kept int64) Entry {
	return promise{key: "remember/" + d + "/orders", declaredAt: at, keptFor: kept}.entry()
}

func lossAt(at int64) Entry { return Loss{NoMemory, at, "a"}.entry("orders") }

// segmentAt returns a segment with one id, which stays for a second without a promise.
func segmentAt(at int64) Entry { return Entry{Key: "0a", Value: []byte(storedSegment), WrittenAt: at} }

func catalogOf(entries ...Entry) *Catalog {
	c := NewCatalog()
	for _, e := range entries {
		c.Add(e)
	}
	return c
}

func TestWhichKeysArePromises(t *testing.T) {
	for key, want := range map[string]bool{
		"remember/2h/orders":  false,
		"remember/1s/mail":    false,
		"remember/999ms/mail": true,
		"remember/3d/mail":    true,
		"1h/mail":             false,
	} {
		if got := IsMalformedPromise(key); got != want {
			t.Errorf("%s is malformed = %v, want %v", key, got, want)
		}
	}
	if !IsMalformedPromise("remember/1h") {
		t.Error("a promise needs no workflow")
	}
}

func TestWhenEntriesExpire(t *testing.T) {
	promised := promiseAt("10h", 0, 0)
	for rule, tt := range map[string]struct {
		entry, beside Entry
		want          int64
	}{
		"a promise outlasts its deliveries by an hour": {promised, Entry{}, 11*hour + 2*minute},
		"a segment stays for the promised time":        {segmentAt(5), promised, 5 + 10*hour},
		"a late segment ends with the promise":         {segmentAt(hour), promised, 10*hour + 2*minute},
		"a segment without a promise has its own time": {segmentAt(5), Entry{}, 5 + second},
		"a loss stays for the promised time":           {lossAt(5), promised, 5 + 10*hour},
		"a loss without a promise stays seven days":    {lossAt(5), Entry{}, 5 + 168*hour},
		"an unknown format stays":                      {Entry{Value: []byte{2}}, promised, math.MaxInt64},
	} {
		if got := catalogOf(tt.beside, tt.entry).ExpiresAt(tt.entry); got != tt.want {
			t.Errorf("%s: got %d, want %d", rule, got, tt.want)
		}
	}
}

func TestWhatARenewalWrites(t *testing.T) {
	two := []Entry{promiseAt("2h", 0, 0), promiseAt("1h", minute, 0)}
	var full []Entry
	for i := range maxPromises {
		full = append(full, promiseAt(fmt.Sprint(i+1, "h"), 0, 0))
	}
	for rule, tt := range map[string]struct {
		has         []Entry
		d           time.Duration
		now         int64
		put, remove string
	}{
		"a new time is written":            {two, time.Minute, minute, "remember/1m0s/orders", ""},
		"a recent promise stays":           {two, 2 * time.Hour, minute, "", ""},
		"an older one is renewed":          {two, 2 * time.Hour, minute + 1, "remember/2h/orders", ""},
		"0 renews the latest promise":      {two, 0, hour, "remember/1h/orders", ""},
		"0 makes no first promise":         {nil, 0, hour, "", ""},
		"the longest of eight stands in":   {full, time.Minute, hour, "remember/8h/orders", ""},
		"a still longer one replaces that": {full, 9 * time.Hour, hour, "remember/9h0m0s/orders", "remember/8h/orders"},
	} {
		r, err := catalogOf(tt.has...).Renew("orders", tt.d, tt.now, 0)
		if err != nil || r.Put.Key != tt.put || r.Remove != tt.remove {
			t.Errorf("%s: got %+v, %v", rule, r, err)
		}
	}
}

func TestLimitOfWorkflowsSparesTheKnownOnes(t *testing.T) {
	c := NewCatalog()
	for i := range maxWorkflows {
		c.Add(Entry{Key: fmt.Sprint("remember/1h/", i)})
	}
	if _, err := c.Renew("7", 2*time.Hour, 0, 0); err != nil {
		t.Error(err)
	}
}

func TestStatusAfterTwoHours(t *testing.T) {
	long := promiseAt("10h", 0, 0)
	for rule, tt := range map[string]struct {
		has []Entry
		// want has the promised time, the kept time and the number of ids.
		want string
	}{
		"the longest time counts":        {[]Entry{long, promiseAt("3h", 0, 0)}, "10h0m0s 2h0m0s 0"},
		"a loss shortens what is kept":   {[]Entry{long, lossAt(hour)}, "10h0m0s 1h0m0s 0"},
		"earlier records count as kept":  {[]Entry{promiseAt("10h", 0, hour)}, "10h0m0s 3h0m0s 0"},
		"an operator's promise inherits": {[]Entry{promiseAt("1h", 0, 0), promiseAt("9h", hour, 0)}, "9h0m0s 2h0m0s 0"},
		"an expired promise is hidden":   {[]Entry{promiseAt("1h", 0, 0)}, ""},
		"its remaining ids are shown":    {[]Entry{promiseAt("1h", 0, 0), segmentAt(0)}, "168h0m0s 168h0m0s 1"},
	} {
		got := ""
		for _, s := range catalogOf(tt.has...).Status(2*hour, nil) {
			got += fmt.Sprint(s.Promised, s.Kept, s.IDs)
		}
		if got != tt.want {
			t.Errorf("%s: got %q, want %q", rule, got, tt.want)
		}
	}
}

func TestMasterWritesTheNewestLossOnce(t *testing.T) {
	c := catalogOf(promiseAt("1h", 0, 0), Entry{Key: "remember/1h/mail"})
	wantNotes := func(when string, now int64, want string) {
		t.Helper()
		got := ""
		for _, note := range c.TakeLosses(now, "self") {
			got += string(note.Value)
		}
		if got != want {
			t.Errorf("%s the master writes %q, want %q", when, got, want)
		}
	}
	c.NoteLoss([]byte("unknown"), Loss{NoMemory, 9, ""})
	c.NoteLoss(orders, Loss{NoMemory, 0, ""})
	wantNotes("after a loss", minute, "0 memory self")
	wantNotes("without a further loss", minute, "")

	for _, l := range []Loss{{NoMemory, 5, "a"}, {NoMemory, 7, "b"}, {NoMemory, 6, "c"}, {EndedAt: 8}} {
		c.NoteLoss(orders, l)
	}
	wantNotes("after several losses", minute, "7 memory b")

	c.NoteLoss(orders, Loss{NoMemory, 8, ""})
	c.Add(lossAt(9))
	wantNotes("after the note of a later loss", minute, "")

	c.NoteLoss(orders, Loss{NoMemory, 10, ""})
	wantNotes("after the promised time", 2*hour, "")
}

func TestLossEndsWithItsNote(t *testing.T) {
	c := catalogOf(promiseAt("1h", 0, 0), lossAt(5), lossAt(6))
	if c.Remove(lossAt(5), true); c.Status(minute, nil)[0].Loss.EndedAt != 6 {
		t.Error("the replacement of the note has ended the loss")
	}
	if c.Remove(lossAt(6), false); c.Status(minute, nil)[0].Loss != (Loss{}) {
		t.Error("the loss outlasts its note")
	}
}
