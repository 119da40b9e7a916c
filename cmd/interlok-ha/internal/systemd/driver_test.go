package systemd

import (
	"slices"
	"strings"
	"testing"
)

// TestUnfit changes a unit under a running instance, and changes it back.
func TestUnfit(t *testing.T) {
	slice := SliceOf("interlok-ha.service")
	good := machineWith{app(func(u *Unit) { u.Slice, u.Conditions = slice, []string{CgroupOf(slice).Gate} })}
	d := &Driver{listed: names("app.service")}
	for i, step := range []struct {
		units machineWith
		want  string
	}{
		{good, ""},
		{nil, "no unit app.service"},
		{good, ""},
		{machineWith{app(func(*Unit) {})}, "not prepared"},
		{good, ""},
	} {
		_ = d.replan(t.Context(), step.units) // the error is the subject of unfit
		d.publish()
		err := d.unfit()
		if (err == nil) != (step.want == "") {
			t.Fatalf("step %d: %v, want %q", i, err, step.want)
		}
		if err != nil && (!strings.Contains(err.Error(), step.want) || !slices.Contains(d.Problems(), err.Error())) {
			t.Errorf("step %d: %v, want %q; the problems are %q", i, err, step.want, d.Problems())
		}
	}
}
