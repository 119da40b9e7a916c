package cache

import (
	"context"
	"errors"
	"testing"
)

// A call needs a key and a callback, and its connection does not count as a follower.
func TestCallsAreServedWithoutAFollower(t *testing.T) {
	echo := func(_ context.Context, request []byte) []byte { return append([]byte("re: "), request...) }
	for name, c := range map[string]struct {
		keys  [][32]byte
		serve func(context.Context, []byte) []byte
		want  error
	}{
		"served":             {[][32]byte{keyA}, echo, nil},
		"without a key":      {nil, echo, ErrNoCalls},
		"without a callback": {[][32]byte{keyA}, nil, ErrNoCalls},
	} {
		t.Run(name, func(t *testing.T) {
			change := func(cfg *Config) { cfg.Keys, cfg.Serve = c.keys, c.serve }
			a, b := start(t, "a", change), start(t, "b", change)
			a.promote(1)
			a.lead(1, b)
			answer, err := b.Call(t.Context(), []byte("hello"))
			if !errors.Is(err, c.want) || err == nil && string(answer) != "re: hello" {
				t.Errorf("the call returns %q and %v, want the error %v", answer, err, c.want)
			}
			a.mu1(func(*replica) {
				if len(a.followers) != 1 {
					t.Errorf("the master has %d followers, want only its slave", len(a.followers))
				}
			})
		})
	}
}
