package apierror

import (
	"errors"
	"fmt"
	"testing"

	"github.com/interlok-ha/interlok-ha/cache"
)

func TestDetailOfCacheOmitsTheNameOfThePackage(t *testing.T) {
	for want, err := range map[string]error{
		"the key is empty":         cache.ErrNoKey,
		"this copy is not in sync": cache.ErrNotInSync,
		"the map is full":          fmt.Errorf("put: %w", cache.ErrMapFull),
		"another error":            errors.New("another error"),
	} {
		if got := DetailOfCache(err); got != want {
			t.Errorf("the detail of %q is %q, want %q", err, got, want)
		}
	}
}
