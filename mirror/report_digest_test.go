package mirror

import (
	"context"
	"errors"
	"reflect"
	"slices"
	"strconv"
	"testing"

	"github.com/interlok-ha/interlok-ha/profiler"
)

// TestDigests checks that only completed publishes have their digest listed, and that they keep it for good.
func TestDigests(t *testing.T) {
	a, b := start(t, "a", nil), start(t, "b", nil)
	a.promote(t, 1)
	b.follow(t, a, 1)
	errDown := errors.New("the receiver is down")

	publish := func(ctx context.Context, name, digest string, result error) {
		producer := a.profiler.Producer(name, profiler.Fence())
		err := producer.Do(WithDigest(ctx, digest), "", func(context.Context) error { return result })
		if !errors.Is(err, result) {
			t.Errorf("the producer %s returned %v, want %v", name, err, result)
		}
	}

	for _, tt := range []struct {
		digest string
		want   []string
	}{
		{"first", []string{"first"}},
		{"second", []string{"first", "second"}},
	} {
		ctx, span := a.profiler.Workflow("orders").Begin(t.Context(), "m")
		publish(ctx, "shop", tt.digest, nil)
		publish(ctx, "plain", "", nil)
		publish(ctx, "carrier", "failed", errDown)
		span.End(nil)
		a.settled(t)
		m, _ := a.Get("m")
		if m.State != Done || !slices.Equal(m.Digests, tt.want) {
			t.Errorf("after the attempt with %q: %+v, want the digests %q", tt.digest, m, tt.want)
		}
	}
}

func TestDigestBytes(t *testing.T) {
	for _, instance := range []string{"", "a"} {
		m := Message{State: Done, Instance: instance, Digests: []string{"abc"}}
		b, err := m.MarshalBinary()
		if want := "\x01\x01\x03abc"; err != nil || string(b[len(b)-len(want):]) != want {
			t.Fatalf("got %x, %v, want the end %x", b, err, want)
		}
		if back, err := Unmarshal(append(b, "later"...)); err != nil || !reflect.DeepEqual(back, m) {
			t.Errorf("got %+v, %v, want %+v", back, err, m)
		}
	}
}

func TestOldestDigestsAreDropped(t *testing.T) {
	var f flight
	for i := range MaxSteps + 2 {
		f.addDigest(strconv.Itoa(i))
		f.addDigest(strconv.Itoa(i))
	}
	if len(f.Digests) != MaxSteps || f.Digests[0] != "2" {
		t.Errorf("%d digests from %q on, want %d from \"2\" on", len(f.Digests), f.Digests[0], MaxSteps)
	}
}
