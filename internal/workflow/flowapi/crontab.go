package flowapi

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	_ "time/tzdata" // for machines without zone files, which otherwise come first
)

// withSundayAsZero rewrites the weekdays of a cron expression for the parser, which accepts only 0 to 6. A crontab may
// also have 7 for Sunday, and a range that ends with Sunday.
func withSundayAsZero(expression string) string {
	fields := strings.Fields(expression)
	if len(fields) < 5 {
		return strings.TrimSpace(expression)
	}

	items := strings.Split(fields[len(fields)-1], ",")
	for i, item := range items {
		span, step := splitStep(item)
		from, to, isRange := strings.Cut(span, "-")
		if !isRange {
			to = from
		}

		// In a range such as 7-3, Sunday is the first day, so write it as 0.
		first := weekday(from)
		last := weekday(to)
		if first == 7 && last > 0 && last < 7 {
			items[i] = "0" + item[len(from):]
		}

		// Expand an item that ends with Sunday into a list: 5-7 becomes 5,6,0. Leave invalid items to the parser.
		endsWeek := last == 7 || (last == 0 && first > 0)
		if !endsWeek || first < 0 || step < 1 {
			continue
		}

		var days []string
		for day := first; day <= 7; day += min(step, 8) {
			days = append(days, strconv.Itoa(day%7))
		}
		items[i] = strings.Join(days, ",")
	}

	fields[len(fields)-1] = strings.Join(items, ",")
	return strings.Join(fields, " ")
}

// weekday returns the number of a weekday from 0 to 7, or -1 if the text is none.
func weekday(text string) int {
	if n, err := strconv.Atoi(text); err == nil && n >= 0 && n <= 7 {
		return n
	}
	return slices.Index([]string{"sun", "mon", "tue", "wed", "thu", "fri", "sat"}, strings.ToLower(text))
}

// splitStep splits an item of a cron field, such as 1-5/2, into its range and its step. The step is 1 if it is missing,
// and 0 if it is not a number.
func splitStep(item string) (span string, step int) {
	span, text, found := strings.Cut(item, "/")
	if !found {
		return span, 1
	}
	step, _ = strconv.Atoi(text)
	return span, step
}

const noYear = "with six fields the first is the second, and there is no year; leave the year out"

// endsWithYear reports whether a cron expression has the form that AWS uses: six fields that end with the year, and a
// question mark for the day or the weekday.
func endsWithYear(fields []string) bool {
	return len(fields) == 6 && (fields[2] == "?" || fields[4] == "?")
}

// explainCron replaces an error of the parser by one with a remedy, if the mistake is a common one.
func explainCron(expression string, err error) error {
	const names = "sunday monday tuesday wednesday thursday friday saturday " +
		"january february march april june july august september october november december"
	fields := strings.Fields(expression)
	rest, unread := strings.CutPrefix(err.Error(), "failed to parse int from ") // the parser has no types of errors
	word, _, _ := strings.Cut(rest, ": ")

	switch {
	case endsWithYear(fields):
		return errors.New(noYear)
	case len(fields) > 6:
		return errors.New("it has too many fields; leave out the year, the user and the command")
	case strings.Contains(rest, "beyond end of range"):
		return errors.New("a range runs backwards; split it in two, as in 22-23,0-2 or FRI-SUN,MON")
	case !unread:
		return err
	case slices.Contains(strings.Fields(names), strings.ToLower(word)):
		return fmt.Errorf("names have three letters; replace %s by %s", word, strings.ToUpper(word[:3]))
	case strings.Contains(word, "#"), slices.Contains([]string{"L", "W", "LW"}, strings.Trim(word, "0123456789")):
		return errors.New("there is no L, W or #; list the possible days, as in 28-31, and check in the workflow")
	case len(fields) == 6 && word == fields[5]:
		return fmt.Errorf("%.64q is no weekday; leave out the user and the command of a crontab line", word)
	}
	return fmt.Errorf("%.64q is neither a number nor a name that its field accepts", word)
}

// ScheduleWarning returns why a valid cron expression probably does not mean what its author intended, or "".
func (w Workflow) ScheduleWarning() string {
	fields := strings.Fields(w.Cron)
	if len(fields) < 5 {
		return ""
	}
	if len(fields) == 5 {
		fields = slices.Insert(fields, 0, "0")
	}

	day := fields[3]
	weekdays := fields[5]
	restricts := func(field string) bool { return !slices.Contains([]string{"*", "?", "*/1"}, field) }
	switch {
	case endsWithYear(strings.Fields(w.Cron)):
		return noYear
	case day == "?" && strings.ContainsAny(weekdays, "1234567"):
		return "weekday 1 is Monday here, whereas it is Sunday in Quartz; write names such as MON-FRI"
	case restricts(day) && restricts(weekdays):
		return "it is due when either the day of the month or the weekday matches; " +
			"if both have to, check one of them in the workflow"
	}
	return stepWarning(fields)
}

// stepWarning returns a warning if a cron field has a step that gives unequal intervals, such as */25 or */90 in the
// minutes. Otherwise it returns "".
func stepWarning(fields []string) string {
	periods := []struct {
		name string
		size int
	}{{"minute", 60}, {"hour", 60}, {"day", 24}, {"month", 31}, {"year", 12}, {"week", 7}}

	for i, period := range periods {
		for item := range strings.SplitSeq(fields[i], ",") {
			span, step := splitStep(item)
			tooLong := step > period.size/2 && step != period.size
			uneven := step > 0 && period.size%step != 0 && !strings.Contains(span, "-") // a range has a gap on purpose
			if tooLong || uneven {
				return fmt.Sprintf("%s is no interval, because the count begins anew in each %s; "+
					"list the times that you mean", item, period.name)
			}
		}
	}
	return ""
}
