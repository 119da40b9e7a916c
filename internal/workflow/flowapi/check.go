package flowapi

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"strings"
	"time"
	"unicode"

	"github.com/robfig/cron/v3"

	"github.com/interlok-ha/interlok-ha/internal/admin"
)

// Limits of names, in bytes. Together they fit into a key of the cache.
const (
	maxName = 200
	MaxID   = admin.MaxRunID
)

func checkWorkflowName(name string) error {
	if strings.Contains(name, "/") {
		return fmt.Errorf("the workflow's name %.64q must not contain a slash", name)
	}
	return admin.CheckText("the workflow's name", name, maxName)
}

// CheckStepName returns an error if a step cannot have this name.
func CheckStepName(name string) error { return admin.CheckText("the step's name", name, maxName) }

// CheckSize returns an error if an input or a result is too large.
func CheckSize(what string, value []byte) error {
	if len(value) > MaxValue {
		return fmt.Errorf("%s has %d bytes as JSON, and the limit is %d; store it elsewhere, and pass a reference",
			what, len(value), MaxValue)
	}
	return nil
}

// Check returns an error if the name, the id, the form or the order key is not valid.
func (r Run) Check() error {
	err := cmp.Or(checkWorkflowName(r.Workflow), admin.CheckText("the id", r.ID, MaxID), checkForm(r.Form))
	if err != nil || r.OrderKey == "" {
		return err
	}
	return admin.CheckOrderKey(r.OrderKey)
}

// Check returns an error if a setting is not valid.
func (r Retry) Check() error {
	if r.Attempts < 0 || r.BackoffMs < 0 {
		return errors.New("the attempts and the back-off must not be negative")
	}
	return nil
}

// Check returns an error that lists the settings which are not valid.
func (w Work) Check() error {
	var faults []error
	if len(w.Workflows) == 0 {
		return errors.New("no workflow is defined; define the workflows, or import their modules, before launching")
	}

	seen := map[string]bool{}
	for _, f := range w.Workflows {
		_, badSchedule := f.Schedule()
		err := cmp.Or(checkWorkflowName(f.Name), f.Retry.Check(), badSchedule)
		if f.Concurrency < 0 {
			err = errors.New("the concurrency must not be negative")
		}
		if f.Ordered && f.Cron != "" {
			err = errOrderedSchedule
		}
		if seen[f.Name] {
			err = errors.New("it is defined twice; give each workflow its own name")
		}

		seen[f.Name] = true
		if err != nil {
			faults = append(faults, fmt.Errorf("workflow %.64q: %w", f.Name, err))
		}
	}
	return errors.Join(faults...)
}

const cronFields = cron.SecondOptional | cron.Minute | cron.Hour | cron.Dom | cron.Month | cron.Dow | cron.Descriptor

// Schedule is a cron expression in a time zone.
type Schedule struct {
	spec *cron.SpecSchedule
	zone *time.Location
}

// Schedule parses the schedule of a workflow. It returns nil if there is none.
func (w Workflow) Schedule() (*Schedule, error) {
	switch {
	case w.Cron == "" && w.SkipMissed:
		return nil, errors.New("it skips missed due times, but has no schedule; add one, or remove that option")
	case w.Cron == "" && w.Zone == "":
		return nil, nil
	case w.Zone == "":
		return nil, errors.New(`the schedule has no time zone; add one such as zone="UTC" or zone="Europe/Berlin"`)
	case w.Cron == "":
		return nil, errors.New(`the schedule has only a time zone; add an expression such as cron="30 2 * * *"`)
	}

	zone, err := time.LoadLocation(w.Zone)
	if err != nil || w.Zone == "Local" { // the machines may differ in their local zone
		return nil, fmt.Errorf("the time zone %.64q is not known here; write a name such as UTC or Europe/Berlin",
			w.Zone)
	}

	// The parser accepts a prefix such as TZ=UTC. Refuse that, because the zone has a setting of its own.
	var parsed cron.Schedule
	err = errors.New("the time zone is given separately")
	if !strings.Contains(w.Cron, "=") {
		parsed, err = cron.NewParser(cronFields).Parse(withSundayAsZero(w.Cron))
	}
	spec, ok := parsed.(*cron.SpecSchedule)
	switch {
	case err != nil:
		err = explainCron(w.Cron, err)
	case !ok:
		err = errors.New("an interval has no fixed due times")
	case spec.Next(time.Date(2024, 1, 1, 0, 0, 0, 0, time.UTC)).IsZero():
		err = errors.New("it is never due")
	}

	if err != nil {
		return nil, fmt.Errorf(`the cron expression %.64q is not valid: %w; write for example "30 2 * * *"`,
			w.Cron, err)
	}
	return &Schedule{spec, zone}, nil
}

// Next returns the first due time after the given one, or the zero time if there is none within five years.
//
// When the clocks change, a schedule that is due in every hour keeps its intervals. Any other schedule is due once for
// each of its times of day, even if that time is skipped or occurs twice.
func (s *Schedule) Next(after time.Time) time.Time {
	const everyHour = 1<<24 - 1
	_, offset := after.In(s.zone).Zone()
	wall := after.In(time.FixedZone("", offset))
	if due := s.spec.Next(wall); s.spec.Hour&everyHour == everyHour && due.Sub(after) <= time.Hour {
		return due
	}

	// Begin earlier, because a time that is skipped or occurs twice is due after the clocks have shown a later one.
	for wall = s.spec.Next(wall.Add(-2 * time.Hour)); !wall.IsZero(); wall = s.spec.Next(wall) {
		if due := s.instant(wall); due.After(after) {
			return due
		}
	}
	return time.Time{}
}

// instant returns when the clocks of the zone show the same time as wall. For a time that they skip, it returns the
// moment at which they would have shown it.
func (s *Schedule) instant(wall time.Time) time.Time {
	year, month, day := wall.Date()
	hour, minute, second := wall.Clock()
	at := time.Date(year, month, day, hour, minute, second, 0, s.zone)
	if at.Hour() == hour && at.Minute() == minute {
		return at
	}

	_, before := at.Add(-24 * time.Hour).Zone()
	return time.Date(year, month, day, hour, minute, second, 0, time.FixedZone("", before))
}

// FitStepName returns a valid name for a step whose name is too long or is not plain text: its first 160 bytes without
// invalid characters, and a hash of the whole name. It returns all other names unchanged.
func FitStepName(name string) string {
	if name == "" || CheckStepName(name) == nil {
		return name
	}

	start := strings.ToValidUTF8(name[:min(len(name), 160)], "")
	sum := sha256.Sum256([]byte(name))
	return fmt.Sprintf("%s~%x", strings.Join(strings.FieldsFunc(start, unicode.IsControl), ""), sum[:16])
}
