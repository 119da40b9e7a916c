package profiler_test

import (
	"context"
	"testing"

	"github.com/interlok-ha/interlok-ha/profiler"
)

func TestEachAdvisesToSortTheKeysOfAMap(t *testing.T) {
	files := inMemory().Workflow("files")
	deliver := func(keys ...string) error {
		items := func(yield func(string, error) bool) {
			_ = yield(keys[0], nil) && yield(keys[1], nil)
		}
		return files.Deliver(t.Context(), "f", func(ctx context.Context) error {
			if err := profiler.Each(ctx, "post", items, 1, ignoreItem[string]); err != nil {
				return err
			}
			return errClosed
		})
	}

	wantText(t, deliver("cup", "pot"), errClosed.Error())
	wantText(t, deliver("pot", "cup"), "sort its keys")
}

func TestEachAdvisesAPointerToSharedData(t *testing.T) {
	deliver := func(itemOf func(totals *[]int) any) (err error) {
		withFileJob(t, func(j *fileJob) {
			// The start of the first part is committed only after the input has filled the list.
			filled := make(chan struct{})
			j.cluster.BeforeCommit = func() error { <-filled; return nil }

			items := func(yield func(any, error) bool) {
				totals := make([]int, 2)
				yield(itemOf(&totals), nil)
				totals[1] = 5
				close(filled)
				yield(itemOf(&totals), nil)
			}
			err = j.handle(func(ctx context.Context) error {
				return profiler.Each(ctx, "post", items, 2, ignoreItem[any])
			})
		})
		return err
	}

	bySlice := func(totals *[]int) any { return struct{ Totals []int }{*totals} }
	wantText(t, deliver(bySlice), "refer to data that items share by a pointer")

	byPointer := func(totals *[]int) any { return struct{ Totals *[]int }{totals} }
	if err := deliver(byPointer); err != nil {
		t.Errorf("items with a pointer give the error %v, want none", err)
	}
}

func ignoreItem[T any](context.Context, string, T) error { return nil }
