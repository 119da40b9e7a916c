package cache

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/test/effort"
)

func noise(r *rand.Rand, size int) []byte {
	b := make([]byte, size)
	for i := range b {
		b[i] = byte(r.Uint32())
	}
	return b
}

// A message with a payload of 100 KiB that takes 200 steps costs a slave little more than the payload.
func TestPayloadIsSentOnce(t *testing.T) {
	sync := func(cfg *Config) { cfg.Caches = []Spec{{Name: DefaultName, Eternal: true, Synchronous: true}} }
	for name, payload := range map[string]string{
		"random": string(noise(rand.New(rand.NewPCG(1, 1)), 100<<10)), "uniform": strings.Repeat("x", 100<<10),
	} {
		t.Run(name, func(t *testing.T) {
			a, b := start(t, "a", sync), start(t, "b", sync)
			a.promote(1)
			b.Follow(a.term(1), a.Addr())
			await(t, "in sync", func() bool { return b.Status().Following.InStep })
			messages, err := a.Named(DefaultName)
			for step := 0; step < 200 && err == nil; step++ {
				err = messages.PutInFlight(t.Context(), "o-1", fmt.Append(nil, "step ", step, payload, strings.Repeat("done ", step%30)))
			}
			if err != nil {
				t.Fatal(err)
			}
			await(t, "the same log", func() bool { return a.Pos() == b.Pos() })
			same(t, a, b)
			if got := b.Status().Counters.BytesReceived; got > 1<<20 {
				t.Errorf("the slave has received %d KiB, want less than 1 MiB of the 20 MiB in the log", got>>10)
			}
		})
	}
}

// Whatever the values and however they change, the receiver gets the sender's records, and both remember the
// same, within the limit.
func TestRepeatsKeepTheRecords(t *testing.T) {
	effort.Bulky(t)
	r := rand.New(rand.NewPCG(2, 2))
	sent, received := deltaCodec{values: map[string][]byte{}}, deltaCodec{values: map[string][]byte{}}
	pool, bodies := noise(r, 1<<20), map[string][]byte{}
	logged, wire, fullest := 0, 0, 0
	for range 1500 {
		var records []byte
		for range 1 + r.IntN(3) {
			key := fmt.Sprint(r.IntN(200))
			if bodies[key] == nil || r.IntN(10) == 0 {
				sizes := []int{10, minDeltaValue - 1, minDeltaValue, 5000, 250_000}
				bodies[key] = pool[r.IntN(1000):][:sizes[r.IntN(5)]]
			}
			one := record{op: OpUpdate, key: []byte(key), flags: boolByte(r.IntN(8) > 0), value: slices.Concat(noise(r, r.IntN(2)*r.IntN(1500)), bodies[key], noise(r, r.IntN(2)*50))}
			if r.IntN(5) == 0 {
				one.value[r.IntN(len(one.value))]++
			}
			records = one.append(records)
		}
		packed := sent.pack(records)
		if packed == nil {
			continue
		}
		header := make([]byte, recordsHeaderSize)
		whole, err := received.unpack(append(header, packed...))
		if err != nil || !bytes.Equal(whole[recordsHeaderSize:], records) || sent.size != received.size ||
			sent.size > maxDeltaMemory {
			t.Fatalf("%v; %d bytes of %d arrived; the ends remember %d and %d bytes", err,
				len(whole)-recordsHeaderSize, len(records), sent.size, received.size)
		}
		logged, wire, fullest = logged+len(records), wire+len(packed), max(fullest, sent.size)
	}
	if wire > logged*3/4 || fullest < maxDeltaMemory*9/10 {
		t.Errorf("%d of %d bytes were sent, and at most %d remembered: the test has not tried enough", wire, logged, fullest)
	}
}

// A frame that refers to bytes that the stream has not carried is refused, and none grows beyond the limit.
func FuzzRepeat(f *testing.F) {
	first := record{op: OpPut, flags: flagInFlight, key: []byte("k"),
		value: noise(rand.New(rand.NewPCG(3, 3)), minDeltaValue)}
	sent := deltaCodec{values: map[string][]byte{}}
	header := make([]byte, recordsHeaderSize)
	opening := slices.Concat(header, sent.pack(first.append(nil)))
	again := sent.pack(first.append(nil))
	f.Add(slices.Concat(header, again))
	f.Add(slices.Concat(header, bytes.Repeat(again, 400)))
	f.Add(slices.Concat(header, again[:len(again)-4], []byte{0xff, 0xff, 0xff, 0xff}))
	f.Add(header[:7])
	f.Fuzz(func(t *testing.T, body []byte) {
		received := deltaCodec{values: map[string][]byte{}}
		if _, err := received.unpack(opening); err != nil {
			t.Fatal(err)
		}
		if whole, err := received.unpack(body); err == nil && len(whole) > maxFrame+len(body) ||
			received.size > maxDeltaMemory {
			t.Errorf("%d bytes became %d, and %d are remembered", len(body), len(whole), received.size)
		}
	})
}
