//go:build linux

package main

import (
	"bytes"
	"encoding/csv"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strconv"
	"time"
)

// This file writes and reads the CSV file of results, which has one row for each trial of a takeover.

const tableFile = "failover.csv"

var columns = []string{
	"contender", "settings", "fault", "run", "takeover_ms", "nobody_ms", "two_ms", "two_to_the_end", "changes_before",
	"outcome", "version", "date",
}

// These are the values of the column "outcome".
const (
	outcomeOK     = "ok"
	outcomeFailed = "not measured"
	outcomeNever  = "nobody took over"
)

// table returns every trial as comma-separated values.
func table(all []*trial) []byte {
	var out bytes.Buffer
	w := csv.NewWriter(&out)
	_ = w.Write(columns)
	for _, t := range all {
		_ = w.Write(t.row())
	}
	w.Flush()
	return out.Bytes()
}

// row returns the trial's values in the order of columns.
func (t *trial) row() []string {
	outcome := outcomeOK
	switch {
	case t.err != nil:
		outcome = outcomeFailed
	case t.never:
		outcome = outcomeNever
	}

	millis := func(d time.Duration) string {
		if outcome != outcomeOK {
			return ""
		}
		return fmt.Sprintf("%.2f", float64(d)/float64(time.Millisecond))
	}
	return []string{
		t.c.name, t.c.settings, t.f.name, fmt.Sprint(t.run), millis(t.took), millis(max(0, t.idle)), millis(t.together),
		fmt.Sprint(t.still), fmt.Sprint(t.unasked), outcome, t.version, t.date,
	}
}

// keptTrials reads earlier trials from a CSV file. The parameter measured has the new trials. If a contender has a new
// trial, its earlier trials are left out.
func keptTrials(file string, measured []*trial) (kept []*trial, _ error) {
	text, err := os.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}

	rows, err := csv.NewReader(bytes.NewReader(text)).ReadAll()
	if err != nil || len(rows) == 0 || !slices.Equal(rows[0], columns) {
		return nil, fmt.Errorf("%s is no table with the columns %v; measure without -only to replace it", file, columns)
	}

	for i, row := range rows[1:] {
		t, err := parseTrial(row)
		if err != nil {
			return nil, fmt.Errorf("%s, line %d: %w", file, i+2, err)
		}
		if !slices.ContainsFunc(measured, func(again *trial) bool { return again.c.slug == t.c.slug }) {
			kept = append(kept, t)
		}
	}
	return kept, nil
}

// parseTrial is the reverse of trial.row.
func parseTrial(row []string) (*trial, error) {
	value := func(column string) string { return row[slices.Index(columns, column)] }

	known := contenders()
	c := slices.IndexFunc(known, func(c contender) bool {
		return c.name == value("contender") && c.settings == value("settings")
	})
	f := slices.IndexFunc(faults, func(f fault) bool { return f.name == value("fault") })
	if c < 0 || f < 0 {
		return nil, fmt.Errorf("the contender or the fault of %q is unknown", row[:3])
	}

	t := &trial{c: known[c], f: faults[f], version: value("version"), date: value("date")}
	t.still = value("two_to_the_end") == "true"

	var errs [5]error
	t.run, errs[0] = strconv.Atoi(value("run"))
	t.unasked, errs[1] = strconv.Atoi(value("changes_before"))
	switch value("outcome") {
	case outcomeOK:
		t.took, errs[2] = time.ParseDuration(value("takeover_ms") + "ms")
		t.idle, errs[3] = time.ParseDuration(value("nobody_ms") + "ms")
		t.together, errs[4] = time.ParseDuration(value("two_ms") + "ms")
	case outcomeNever:
		t.never = true
	default:
		t.err = errors.New(outcomeFailed)
	}
	return t, errors.Join(errs[:]...)
}
