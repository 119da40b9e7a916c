package kinds

import (
	"cmp"
	"slices"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// This file has the helpers with which each kind fills an [admin.Message].

// AddDoubt adds a step to d.Doubt, unless that list has it already or is full.
func AddDoubt(d *admin.Message, step string) {
	all := *cmp.Or(d.Doubt, new([]string))
	if len(all) < record.MaxRepeated && !slices.Contains(all, step) {
		d.Doubt = new(append(all, step))
	}
}

// ListOrNil returns nil for an empty list, so that the field is left out of the JSON.
func ListOrNil(names []string) *[]string {
	if len(names) == 0 {
		return nil
	}
	return &names
}

// TimeOf converts milliseconds since 1970. It returns nil for 0, and for times that JSON cannot express.
func TimeOf(ms int64) *admin.Time {
	t := time.UnixMilli(ms).UTC()
	if ms <= 0 || t.Year() > 9999 {
		return nil
	}
	return &admin.Time{Time: t}
}
