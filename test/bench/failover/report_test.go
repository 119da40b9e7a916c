//go:build linux

package main

import (
	"encoding/csv"
	"encoding/xml"
	"errors"
	"io"
	"maps"
	"strings"
	"testing"
	"time"
)

func TestFigures(t *testing.T) {
	for _, tt := range []struct {
		in           figures
		median, most time.Duration
	}{
		{figures{7}, 7, 7},
		{figures{1, 3}, 2, 3},
		{figures{1, 2, 3, 4, 5, 6, 7, 8, 9, 10}, 5, 10},
		{figures{1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11}, 6, 11},
	} {
		if got := tt.in.median(); got != tt.median {
			t.Errorf("median of %v: %d, want %d", tt.in, got, tt.median)
		}
		if got := tt.in.most(); got != tt.most {
			t.Errorf("most of %v: %d, want %d", tt.in, got, tt.most)
		}
	}
}

func TestMs(t *testing.T) {
	for d, want := range map[time.Duration]string{
		0: "0", 1500 * time.Microsecond: "1.5", 345 * time.Millisecond: "345", 12_088 * time.Millisecond: "12,088",
	} {
		if got := ms(d); got != want {
			t.Errorf("ms(%v) = %q, want %q", d, got, want)
		}
	}
}

// made is a run of every contender and fault, with one of each way to fail.
func made() []*trial {
	all := plan(contenders(), runCounts{announced: 2, silent: 2}, 1)
	for i, t := range all {
		t.took, t.idle = time.Duration(i+1)*time.Millisecond, time.Millisecond
	}
	all[0].err = errors.New("no such thing")
	all[1].never = true
	all[2].together, all[2].still = time.Second, true
	all[3].unasked = 4
	return all
}

// TestPlan: every contender meets every fault in each round, whatever the seed.
func TestPlan(t *testing.T) {
	list := contenders()
	all := plan(list, runCounts{announced: 3, silent: 3}, 7)
	per := len(list) * len(faults)
	if len(all) != 3*per {
		t.Fatalf("%d trials, want %d", len(all), 3*per)
	}
	for round := range 3 {
		seen := map[string]bool{}
		for _, tr := range all[round*per : (round+1)*per] {
			seen[tr.c.slug+"/"+tr.f.name] = true
			if tr.run != round+1 {
				t.Fatalf("run %d in round %d", tr.run, round+1)
			}
		}
		if len(seen) != per {
			t.Errorf("round %d: %d different trials, want %d", round+1, len(seen), per)
		}
	}
}

func TestAnnouncedFaultsGetTheirOwnNumberOfRuns(t *testing.T) {
	got := map[string]int{}
	for _, tr := range plan(contenders()[:1], runCounts{announced: 15, silent: 3}, 1) {
		got[tr.f.name]++
	}

	want := map[string]int{"crash": 15, "clean stop": 15, "freeze": 3, "partition": 3, "host death": 3}
	if !maps.Equal(got, want) {
		t.Errorf("runs = %v, want %v", got, want)
	}
}

func TestReport(t *testing.T) {
	all := made()
	m := cells(all)
	h := header{loadBefore: "0.10, 0.20"}
	md := markdown(h, all, m, []string{"etcd: not measured, no etcd here"})
	for _, want := range []string{
		"load 0.10, 0.20", "nobody took over in 1 runs", "1 runs not measured",
		"no etcd here", "4 changes of master before the fault",
	} {
		if !strings.Contains(md, want) {
			t.Errorf("the table lacks %q", want)
		}
	}
	rows, err := csv.NewReader(strings.NewReader(string(table(all)))).ReadAll()
	if err != nil || len(rows) != len(all)+1 {
		t.Errorf("%d lines of values, want %d: %v", len(rows), len(all)+1, err)
	}
	svg := plot(all, m)
	circles := 0
	for d := xml.NewDecoder(strings.NewReader(string(svg))); ; {
		token, err := d.Token()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			t.Fatalf("the plot is no XML: %v", err)
		}
		if e, ok := token.(xml.StartElement); ok && e.Name.Local == "circle" {
			circles++
		}
	}
	if circles != len(all)-2 {
		t.Errorf("%d dots, want one for each of %d runs", circles, len(all)-2)
	}
}

func TestTwoCommandsAtOnceAreAnError(t *testing.T) {
	both := &cell{together: figures{0, time.Second}}
	found := overlaps(map[[2]string]*cell{
		{"interlok-ha-1s-5", "crash"}:      both,
		{"interlok-ha-1s-5", "freeze"}:     {together: figures{0}},
		{"interlok-ha-1s-5", "partition"}:  both,
		{"keepalived-tuned-1s-5", "crash"}: both,
	})
	if len(found) != 1 || !strings.HasPrefix(found[0].Error(), "crash: two commands") {
		t.Errorf("the errors are %q, want one for our crash", found)
	}
}

// TestTable: a row of the page, from known times.
func TestTable(t *testing.T) {
	of := func(took, together time.Duration, still int) *cell {
		return &cell{took: figures{took}, together: figures{together}, still: still}
	}
	m := map[[2]string]*cell{
		{"interlok-ha-1s-5", "crash"}:       of(20*time.Millisecond, 0, 0),
		{"keepalived-tuned-1s-5", "crash"}:  of(4*time.Second, time.Second, 1),
		{"keepalived-usual-1s-3", "freeze"}: of(2*time.Second, time.Second, 0),
	}
	md := markdown(header{}, made(), m, nil) + medians(made(), m)
	for _, want := range []string{
		"\n| interlok-ha, 1 s × 5, the defaults | 20.0 |  |",
		"\n| keepalived, 1 s × 5, tuned priorities | 1000+ |  |",
		"\n| keepalived, 1 s × 3, usual priorities |  |  | 2000 |",
	} {
		if !strings.Contains(md, want) {
			t.Errorf("no row %q in\n%s", want, md)
		}
	}
}
