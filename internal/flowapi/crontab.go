package flowapi

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	_ "time/tzdata" // for machines without zone files, which otherwise come first
)

// withSundayAsZero rewrites the weekdays of an expression for the parser, whose week ends with Saturday.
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
		first, last := weekday(from), weekday(to)
		if first == 7 && last > 0 && last < 7 {
			items[i] = "0" + item[len(from):]
		}
		endsWeek := last == 7 || last == 0 && first > 0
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

// splitStep splits an item such as 1-5/2. The step is 0 if it is no number.
func splitStep(item string) (span string, step int) {
	span, text, found := strings.Cut(item, "/")
	if !found {
		return span, 1
	}
	step, _ = strconv.Atoi(text)
	return span, step
}

// ScheduleWarning returns why a valid cron expression probably means something else than it was meant to, or "".
func (w Workflow) ScheduleWarning() string {
	fields := strings.Fields(w.Cron)
	if len(fields) < 5 {
		return ""
	} else if len(fields) == 5 {
		fields = slices.Insert(fields, 0, "0")
	}
	day, month, weekdays := fields[3], fields[4], fields[5]
	restricts := func(field string) bool { return !slices.Contains([]string{"*", "?", "*/1"}, field) }
	switch {
	case month == "?":
		return "with six fields the first is the second, and there is no year; leave the year out"
	case day == "?" && strings.ContainsAny(weekdays, "1234567"):
		return "weekday 1 is Monday here, whereas it is Sunday in Quartz; write names such as MON-FRI"
	case restricts(day) && restricts(weekdays):
		return "it is due when either the day of the month or the weekday matches; " +
			"if both have to, check one of them in the workflow"
	}
	return stepWarning(fields)
}

// stepWarning looks for a step that is too long to give equal intervals, such as */45 or */90 in the minutes.
func stepWarning(fields []string) string {
	periods := []struct {
		name string
		size int
	}{{"minute", 60}, {"hour", 60}, {"day", 24}, {"month", 31}, {"year", 12}, {"week", 7}}
	for i, period := range periods {
		for item := range strings.SplitSeq(fields[i], ",") {
			if _, step := splitStep(item); step > period.size/2 && step != period.size {
				return fmt.Sprintf("%s is no interval, because the count begins anew in each %s; "+
					"list the times that you mean", item, period.name)
			}
		}
	}
	return ""
}
