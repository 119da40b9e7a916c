package systemd

import (
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/service/units"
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
		_ = d.replan(t.Context(), step.units, nil) // the error is the subject of unfit
		d.publish()
		err := d.checkStartable()
		if (err == nil) != (step.want == "") {
			t.Fatalf("step %d: %v, want %q", i, err, step.want)
		}
		if err != nil && (!strings.Contains(err.Error(), step.want) || !units.HasProblem(d.Problems(), err.Error())) {
			t.Errorf("step %d: %v, want %q; the problems are %q", i, err, step.want, d.Problems())
		}
	}
}

// TestLostParts takes away the units that a group stands for, as Debian's postgresql.service does for its clusters.
func TestLostParts(t *testing.T) {
	slice := SliceOf("interlok-ha.service")
	files := Files{}
	prepared := func(name, command, pulls string) Unit {
		files[dropInOf(name)] = "#" + setupMark + "all.service\n"
		return Unit{
			Name: name, Type: "oneshot", Start: runs(command), Pulls: names(pulls),
			Slice: slice, Conditions: []string{CgroupOf(slice).Gate},
		}
	}
	a, b := prepared("a.service", "/bin/db", ""), prepared("b.service", "/bin/db", "")
	group := func(pulls string) Unit { return prepared("all.service", "/bin/true", pulls) }
	d := &Driver{listed: names("all.service")}
	for _, step := range []struct {
		what              string
		units             machineWith
		problems, members int
		unfit             bool
	}{
		{"both are masked at the start", machineWith{group("a.service b.service")}, 2, 1, true},
		{"both are there", machineWith{group("a.service b.service"), a, b}, 0, 3, false},
		{"one is masked", machineWith{group("a.service b.service"), a}, 1, 2, false},
		{"one is disabled", machineWith{group("a.service"), a}, 1, 2, false},
		{"the last one is disabled, and still followed", machineWith{group(""), a}, 2, 2, true},
		{"it is back", machineWith{group("a.service"), a}, 1, 2, false},
	} {
		_ = d.replan(t.Context(), step.units, files) // the error is the subject of unfit
		d.publish()
		problems, members, err := d.Problems(), Names(d.plan.Members), d.checkStartable()
		if len(problems) != step.problems || len(members) != step.members || (err != nil) != step.unfit {
			t.Errorf("%s: problems %q, members %q, unfit: %v", step.what, problems, members, err)
		}
	}
	withDisk := &Driver{listed: names("srv.mount all.service")}
	if err := withDisk.replan(t.Context(), machineWith{disk(func(*Unit) {}), group("")}, files); err == nil {
		t.Error("a machine with nothing but the disk may become master")
	}
	for root, want := range map[string]bool{"all.service": false, "b.service": true} {
		dropIn := "#" + setupMark + root + "\nConditionPathExists=" + CgroupOf(slice).Gate + "\n"
		if got := d.plan.isLeftOutOfSettings("b.service", []byte(dropIn)); got != want {
			t.Errorf("b.service was prepared by %s, and counts as forgotten: %v", root, got)
		}
	}
}
