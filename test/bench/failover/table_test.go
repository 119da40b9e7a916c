//go:build linux

package main

import (
	"bytes"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"
	"time"
)

func TestPartialMeasurementKeepsTheOtherContenders(t *testing.T) {
	earlier := made()
	b := &bench{out: t.TempDir(), only: regexp.MustCompile("")}
	if err := b.write(header{}, earlier, nil); err != nil {
		t.Fatal(err)
	}

	again := &trial{c: earlier[9].c, f: faults[0], run: 1, took: time.Second, version: "2.0", date: "2030-01-02"}
	release := &trial{c: releaseContender("/bin/old"), f: faults[0], run: 1, took: time.Second}
	b.only = regexp.MustCompile(again.c.slug)
	if err := b.write(header{}, []*trial{again, release}, nil); err != nil {
		t.Fatal(err)
	}

	others := slices.DeleteFunc(earlier, func(tr *trial) bool { return tr.c.slug == again.c.slug })
	want := table(append([]*trial{again}, others...))
	if got, err := os.ReadFile(filepath.Join(b.out, tableFile)); !bytes.Equal(got, want) {
		t.Errorf("the table is\n%s(error %v), want\n%s", got, err, want)
	}
}

// A benchmark with the flag -only merges its results with those in docs/results. The merge fails if the old results
// name a contender that has since been renamed. This test finds that error without running the benchmark.
func TestPublishedTableCanBeKept(t *testing.T) {
	kept, err := keptTrials(filepath.Join("../../../docs/results", tableFile), nil)
	if err != nil || len(kept) == 0 {
		t.Errorf("the published table has %d runs and the error %v, want some runs and no error", len(kept), err)
	}
}
