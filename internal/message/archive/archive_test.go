package archive

import (
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

const second, hour = int64(1000), int64(3_600_000)

// The hash is the beginning of the SHA-256 of "abc".
const storedSegment = "\x01\xe8\x07\x06orders\x02ok\xba\x78\x16\xbf\x8f\x01\xcf\xea\x41\x41\x40\xde\x5d\xae\x22\x23"

func TestStoredFormats(t *testing.T) {
	head := Segment{Keep: 1000, Workflow: []byte("orders"), Outcome: []byte("ok")}
	if got := head.Encode([]Hash{HashOf("abc", "")}); string(got) != storedSegment {
		t.Errorf("the segment is %q", got)
	}
	if h := HashOf("abc", "stamp"); hex.EncodeToString(h[:]) != "ba7816bf8f01cfea4141ab5cb3eb00bc" {
		t.Errorf("the hash with content is %x", h)
	}
	c := NewCatalog()
	c.Add(Entry{Key: "0a", Value: []byte(storedSegment), Memory: 100})
	c.Add(Entry{Key: "remember/1h0m0s/orders", Value: []byte("9000 8000"), WrittenAt: 9000})
	c.Add(Entry{Key: "forgot/orders", Value: []byte("3000 memory a, b"), WrittenAt: 3000})
	want := Status{
		Workflow: "orders", Promised: time.Hour, Key: "remember/1h0m0s/orders", Kept: 7 * time.Second,
		IDs: 1, Memory: 104, Loss: Loss{NoMemory, 3000, "a, b"},
	}
	if got := c.Status(10_000, nil); !slices.Equal(got, []Status{want}) {
		t.Errorf("the status is %+v", got)
	}
	if got := c.Status(3000+hour, nil)[0].Advice(); got != "" {
		t.Errorf("the loss is named after its time: %s", got)
	}
}

// FuzzCatalog adds and removes any entry, because an operator can write to the archive.
func FuzzCatalog(f *testing.F) {
	for i := range len(storedSegment) + 1 {
		f.Add("0a", []byte(storedSegment[:i]))
	}
	for _, key := range []string{"remember/1h/a/b", "remember/-1h/a", "remember/", "forgot/", "forgot/a", "other/a"} {
		f.Add(key, []byte("1 99999999999999999999"))
		f.Add(key, []byte(storedSegment))
	}
	f.Fuzz(func(t *testing.T, key string, value []byte) {
		c, e := NewCatalog(), Entry{Key: key, Value: value, WrittenAt: 5, Number: 3}
		c.Add(e)
		c.Add(e)
		c.Remove(e, true)
		if c.Status(6, &Budget{}); c.ExpiresAt(e) < e.WrittenAt {
			t.Error("it expires before it was written")
		}
		if c.Remove(e, false); c.Len() != 0 || len(c.workflows) != 0 {
			t.Errorf("%d hashes and %d workflows are left", c.Len(), len(c.workflows))
		}
	})
}

func TestIndexFindsAndFrees(t *testing.T) {
	x, segments := new(Index), make([]Segment, 50)
	for n := range segments {
		hashes := make([]Hash, SegmentHashes)
		for i := range hashes {
			hashes[i] = HashOf(fmt.Sprint(n, i), "")
		}
		segments[n] = Parse(Segment{}.Encode(hashes))
		x.add(uint32(n), segments[n])
	}
	for n, s := range segments {
		for h := range s.All {
			if _, ok := s.Find(h); !ok || !slices.Contains(slices.Collect(x.Candidates(h)), uint32(n)) {
				t.Fatalf("%x is not found in the segment %d", h, n)
			}
		}
		x.remove(uint32(n), s)
	}
	if slices.ContainsFunc(x.lists[:], func(list []uint32) bool { return list != nil }) {
		t.Error("an empty index keeps memory")
	}
}

// master writes the notes of a catalog.
type master struct {
	*Catalog
	notes map[string]Entry
}

func newMaster() master { return master{NewCatalog(), map[string]Entry{}} }

func (m master) promise(workflow string, d time.Duration, now int64) error {
	r, err := m.Renew(workflow, d, now, 0)
	m.Add(r.Put)
	m.Remove(m.notes[r.Put.Key], true)
	m.Remove(m.notes[r.Remove], false)
	m.notes[r.Put.Key] = r.Put
	delete(m.notes, r.Remove)
	return err
}

func TestNotesAreLimited(t *testing.T) {
	m := newMaster()
	for i := range int64(200) { // a program computes its time
		d, now := time.Duration(1+i*37%101)*time.Minute, i*50*second
		err := m.promise("orders", d, now)
		retention, _ := m.RetentionOf([]byte("orders"), now, now)
		if err != nil || retention.Until < now+d.Milliseconds() {
			t.Fatalf("%v is not promised: %v", d, err)
		}
	}
	if n := len(m.workflows["orders"].promises); n > maxPromises {
		t.Errorf("the workflow has %d promises", n)
	}
	for i := 2; i <= maxWorkflows+1; i++ {
		if err := m.promise(fmt.Sprint(i), time.Hour, 0); (err != nil) != (i > maxWorkflows) {
			t.Fatalf("workflow number %d: %v", i, err)
		}
	}
}

func TestForecast(t *testing.T) {
	for _, tt := range []struct {
		name  string
		limit int64
		// rate deliveries end in each of the first busy seconds of every cycle.
		rate, busy, cycle int64
		// advisedBy is the second by which the advice must have come, or 0 if it must not come.
		advisedBy int64
	}{
		{"a rate that fits", 1 << 30, 100, 1, 1, 0},
		{"a steady rate", 1 << 30, 300, 1, 1, 3000},
		{"a steady rate on a tiny machine", 6 << 20, 300, 1, 1, 50},
		{"a burst on a tiny machine", 6 << 20, 5000, 20, 1 << 30, 0},
		{"a burst of five minutes", 1 << 30, 10_000, 290, 1 << 30, 0},
		{"a batch in every hour", 1 << 30, 10_000, 120, 3600, 5 * 3600},
	} {
		t.Run(tt.name, func(t *testing.T) {
			m := newMaster()
			b := &Budget{Limit: tt.limit, Machines: map[string]int64{"small": tt.limit, "large": 1 << 40}}
			for s := int64(0); s < 6*3600; s += 10 {
				now := s * second
				_, _ = m.promise("busy", 72*time.Hour, now), m.promise("quiet", time.Hour, now)
				if m.CountEnded("quiet", 1, now); s%tt.cycle < tt.busy {
					m.CountEnded("busy", int(10*tt.rate), now)
				}
				all := m.Status(now, b)
				advice := all[0].Advice()
				if advice == "" {
					continue
				}
				if s > tt.advisedBy || !strings.HasSuffix(advice, "M on small") || all[1].Advice() != "" {
					t.Fatalf("after %d s: %s\n%s", s, advice, all[1].Advice())
				}
				b.Limit = (all[0].Shortage.MaxBytes - defaultLogBytes) / 2
				need := tt.rate * tt.busy * 72 * 3600 / tt.cycle * usualIDMemory
				if b.Room() < need || b.Room() > need*3/2 {
					t.Errorf("the ids need %d bytes, and the advice leaves them %d", need, b.Room())
				}
				return
			}
			if tt.advisedBy > 0 {
				t.Error("there was no advice")
			}
		})
	}
}
