package httphook

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"testing"

	"github.com/interlok-ha/interlok-ha/profiler"
)

// threeRows yields the numbers 1 to 3, the second one with an error.
func threeRows(second error) func(func(int, error) bool) {
	return func(yield func(int, error) bool) { _ = yield(1, nil) && yield(2, second) && yield(3, nil) }
}

func TestRequestWhoseHandlerIgnoresTheErrorOfEach(t *testing.T) {
	for want, readErr := range map[string]error{
		"503 201 [1 2 3]": io.ErrUnexpectedEOF,
		"201 201 [1 3]":   profiler.Permanent(io.ErrUnexpectedEOF),
	} {
		var posted []int
		s := newShop(t, Options{}, func(w http.ResponseWriter, r *http.Request) {
			rows := threeRows(readErr)
			_ = profiler.Each(r.Context(), "post", rows, 1, func(_ context.Context, _ string, i int) error {
				posted = append(posted, i)
				return nil
			})
			created(w, r)
		})

		first := s.post("k", "").Code
		s.p = s.takeover()
		readErr = nil
		second := s.post("k", "").Code
		equal(t, []string{fmt.Sprint(first, second, posted)}, want)
	}
}

func TestEachGivesAllCallsOfKeylessRequestsKeysOfTheirOwn(t *testing.T) {
	keys := map[string]bool{}
	post := func(ctx context.Context, key string, _ int) error {
		keys[key] = true
		_, err := profiler.Effect(ctx, "charge", "", func(_ context.Context, key string) (any, error) {
			keys[key] = true
			return nil, nil
		})
		return err
	}
	s := newShop(t, Options{KeyOptional: true}, func(_ http.ResponseWriter, r *http.Request) {
		err := profiler.Each(r.Context(), "post", threeRows(profiler.Permanent(io.EOF)), 1, post)
		if !profiler.IsPermanent(err) {
			t.Errorf("Each has returned %v, want the rejection of the second row", err)
		}
	})

	s.post("", "")
	s.post("", "")
	if len(keys) != 8 {
		t.Errorf("two requests with two good rows have used %d keys, want 8", len(keys))
	}
}
