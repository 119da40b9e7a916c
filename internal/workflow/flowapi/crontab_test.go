package flowapi

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func TestWeekdays(t *testing.T) {
	for field, want := range map[string]string{
		"7": "0", "07": "0", "6-7": "06", "sat-SUN": "06", "0-7": "0123456", "1-7/2": "0135", "2-7/2": "246",
		"1,7": "01", "7-2": "012", "SUN-SUN": "0", "*/7": "0", "1/2": "135", "8": "", "5-8": "", "1-7/0": "", "x-7": "",
	} {
		got := ""
		if s, err := (Workflow{Cron: "0 9\t* * " + field, Zone: "UTC"}).Schedule(); err == nil {
			for due := s.Next(time.Date(2026, 2, 1, 0, 0, 0, 0, time.UTC)); due.Day() < 8; due = s.Next(due) {
				got += fmt.Sprintf("%d", due.Weekday())
			}
		}
		if got != want {
			t.Errorf("%s is due on %q, want %q", field, got, want)
		}
	}
}

func TestScheduleWarning(t *testing.T) {
	for cron, says := range map[string]string{
		"*/90 * * * *": "each hour", "*/45 * * * * *": "each minute", "0 */36 * * *": "each day",
		"0 0 9 ? * 2-6": "Quartz", "0 12 * * ? *": "no year", "0 9 1-7 * MON": "either", "0 9 */2 * 1": "either",
		"0 9 ? * 2-6 *": "no year", "*/25 * * * *": "each hour", "0 0 */7 * *": "each month", "0 8-18/5 * * *": "",
		"0 0 9 ? * MON-FRI": "", "*/30 */24 * * 1-5": "", "0 0 9 1 * ?": "", "@daily": "",
	} {
		if got := (Workflow{Cron: cron}).ScheduleWarning(); !strings.Contains(got, says) || says == "" && got != "" {
			t.Errorf("%s: %q, want %q", cron, got, says)
		}
	}
}

func TestRefusedScheduleNamesTheRemedy(t *testing.T) {
	for cron, says := range map[string]string{
		"0 0 * * Sunday": "by SUN", "0 0 L * *": "28-31", "30 2 * * * root": "the user", "0 22-2 * * *": "split it",
		"0 9 ? * MON-FRI *": "no year", "0 0 12 * * ? *": "the year", "0~30 2 * * *": `"0~30" is neither`,
	} {
		if _, err := (Workflow{Cron: cron, Zone: "UTC"}).Schedule(); !strings.Contains(fmt.Sprint(err), says) {
			t.Errorf("%s: %v, want %q", cron, err, says)
		}
	}
}
