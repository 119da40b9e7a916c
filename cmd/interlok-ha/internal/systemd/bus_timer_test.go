package systemd

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestScheduleOwes(t *testing.T) {
	term := time.UnixMicro(1000)
	for name, tt := range map[string]struct {
		schedule
		want bool
	}{
		"it is due in this term":           {schedule{due: []uint64{1001}, next: 1001}, false},
		"it is about to catch up":          {schedule{due: []uint64{900}, next: 900}, true},
		"a delay carries it into the term": {schedule{due: []uint64{900}, next: 1300, maxDelay: 500}, true},
		"systemd remembers the last job": {
			schedule{due: []uint64{900}, next: 1300, maxDelay: 500, lastFired: 100}, true,
		},
		"one of two times is early": {schedule{due: []uint64{2000, 900}, next: 900}, true},
		"its only date has passed":  {schedule{due: []uint64{900}, next: math.MaxUint64, maxDelay: 500}, false},
		"only OnBootSec= is left":   {schedule{due: []uint64{900}}, false},
		"one of two dates is over":  {schedule{due: []uint64{900, 2000}, next: 2100, maxDelay: 500}, false},
		"one of two dates has fired": {
			schedule{due: []uint64{900, 1100}, next: 1200, maxDelay: 500, lastFired: 1002}, false,
		},
	} {
		if got := tt.willFireForDueBy(term); got != tt.want {
			t.Errorf("%s: got %v", name, got)
		}
	}
}

func TestTimesInUTCReadsTheNextElapseInAnyTimeZone(t *testing.T) {
	const out = `Normalized form: Tue 2023-11-07 00:00:00 UTC
    Next elapse: never

Normalized form: *-*-* 00:00:00
    Next elapse: Wed 2023-11-15 00:00:00 CET
       (in UTC): Tue 2023-11-14 23:00:00 UTC
       From now: 1h left
    Next elapse: Thu 2023-11-16 04:30:00 UTC
`
	want := []time.Time{time.Date(2023, 11, 14, 23, 0, 0, 0, time.UTC), time.Date(2023, 11, 16, 4, 30, 0, 0, time.UTC)}
	if got := timesInUTC(out); !slices.EqualFunc(got, want, time.Time.Equal) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestSetupWarnsOfATimerThatNothingSetsGoing(t *testing.T) {
	for name, tt := range map[string]struct {
		timer    Timer
		wantedBy string
		warns    bool
	}{
		"it counts from its job only": {Timer{SinceJob: true}, "", true},
		"its job is enabled":          {Timer{SinceJob: true}, "multi-user.target", false},
		"it counts from the boot too": {Timer{SinceJob: true, SinceBoot: true}, "", false},
		"it counts from its start":    {Timer{SinceJob: true, SinceStart: true}, "", false},
		"it has a calendar":           {Timer{SinceJob: true, Calendar: []string{"daily"}}, "", false},
	} {
		p, err := NewPlan(t.Context(), machineWith{
			{Name: "a.timer", Triggers: names("a.service"), Timer: tt.timer},
			{Name: "a.service", Type: "oneshot", Start: runs("/bin/a"), PulledBy: names("a.timer " + tt.wantedBy)},
		}, names("a.timer"))
		if err != nil {
			t.Fatal(err)
		}
		if said := fmt.Sprint(p.Findings); strings.Contains(said, "has only OnUnitActiveSec=") != tt.warns {
			t.Errorf("%s: the findings = %s, want a warning about the first run: %v", name, said, tt.warns)
		}
	}
}

func TestStampUnitDeletesTheStampOfItsTimer(t *testing.T) {
	timer := Member{Unit: &Unit{Name: `dump@my\x2ddb.timer`}, Root: "db.target"}
	files := Setup{Plan: &Plan{Members: []Member{timer}}, Instance: &Instance{Name: "interlok-ha.service"}}.Files()
	unit := files[unitFolder+`/interlok_ha-stamp-dump@my\x2ddb.service`]
	if !strings.HasSuffix(unit, `/stamp-dump@my\\x2ddb.timer`+"\n") || rootOf([]byte(unit)) != timer.Root {
		t.Errorf("the files are %q", files)
	}
}
