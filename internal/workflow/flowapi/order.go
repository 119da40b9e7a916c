package flowapi

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
)

// OrderedHeader is the header by which a program says which of its workflows expect an order key. It lists their
// positions in Work.Workflows from 0, as in "0,2".
const OrderedHeader = "Interlok-Ordered"

var errOrderedSchedule = errors.New("a schedule gives its runs no order key; " +
	"let a scheduled workflow spawn this one as a child, " +
	"and give the scheduled one a concurrency of 1, so that missed runs keep their order")

// MarkOrdered sets Ordered in the workflows that a value of [OrderedHeader] lists.
func (w Work) MarkOrdered(positions string) error {
	if positions == "" {
		return nil
	}

	for position := range strings.SplitSeq(positions, ",") {
		i, err := strconv.Atoi(strings.TrimSpace(position))
		if err != nil || i < 0 || i >= len(w.Workflows) {
			return fmt.Errorf("the header %s has %.64q, but must list positions of workflows from 0 to %d",
				OrderedHeader, position, len(w.Workflows)-1)
		}
		w.Workflows[i].Ordered = true
	}
	return nil
}
