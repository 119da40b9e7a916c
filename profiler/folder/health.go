package folder

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"
)

// hangTime is how long a call to the file system may take before it is reported.
const hangTime = 5 * time.Second

var errHangs = errors.New("the file system does not answer")

// activity is something that a consumer does repeatedly. Its error stands until it has succeeded again.
type activity int

// The activities are in the order in which their errors are reported, because a cause comes before its consequences.
const (
	scanning activity = iota
	moving
	findingOwners
	activities
)

// health collects what is wrong with a folder, for the status.
type health struct {
	mu     sync.Mutex // guards the fields below
	errors [activities]error
	// calls are the calls to the file system that have not returned, the oldest first.
	calls []*fileCall
}

type fileCall struct {
	path  string
	began time.Time
}

// set records the latest result of an activity.
func (h *health) set(a activity, err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.errors[a] = err
}

// watch records that a call to the file system begins. The caller calls end when it has returned.
func (h *health) watch(path string) (end func()) {
	h.mu.Lock()
	defer h.mu.Unlock()
	own := &fileCall{path, time.Now()}
	h.calls = append(h.calls, own)

	return func() {
		h.mu.Lock()
		defer h.mu.Unlock()
		h.calls = slices.DeleteFunc(h.calls, func(c *fileCall) bool { return c == own })
	}
}

// err returns the error that the operator should see first, or nil.
func (h *health) err() error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if len(h.calls) > 0 && time.Since(h.calls[0].began) >= hangTime {
		return fmt.Errorf("%s hangs: %w", h.calls[0].path, errHangs)
	}
	return cmp.Or(h.errors[:]...)
}
