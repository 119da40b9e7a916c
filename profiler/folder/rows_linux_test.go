package folder

import (
	"encoding/csv"
	"io"
	"iter"
	"strings"
	"syscall"
	"testing"
	"time"
)

// BenchmarkRows compares Rows with a plain loop over encoding/csv that makes the same maps. The two alternate, and
// their processor time counts, so other work on the machine does not distort the ratio.
func BenchmarkRows(b *testing.B) {
	const row = "10472,2026-03-01,\"kettle, steel\",30.50,EUR,Zürich\r\n"
	file := "order,day,item,price,currency,town\r\n" + strings.Repeat(row, 100_000)

	timeOf := func(read func(io.Reader) iter.Seq2[map[string]string, error]) time.Duration {
		began := processorTime()
		for _, err := range read(strings.NewReader(file)) {
			if err != nil {
				b.Fatal(err)
			}
		}
		return processorTime() - began
	}
	rows := func(r io.Reader) iter.Seq2[map[string]string, error] { return Rows(r, "item", "price") }

	var own, plain time.Duration
	for b.Loop() {
		own += timeOf(rows)
		plain += timeOf(plainRows)
	}
	b.ReportMetric(float64(b.N*len(file))/1e6/own.Seconds(), "MB/s")
	b.ReportMetric(100*plain.Seconds()/own.Seconds(), "%-of-plain")
}

// plainRows reads the third and the fourth column, and checks nothing.
func plainRows(file io.Reader) iter.Seq2[map[string]string, error] {
	return func(yield func(map[string]string, error) bool) {
		r := csv.NewReader(file)
		r.ReuseRecord = true
		for fields, err := r.Read(); err != io.EOF; fields, err = r.Read() {
			if !yield(map[string]string{"item": fields[2], "price": fields[3]}, err) {
				return
			}
		}
	}
}

// processorTime returns how much processor time the process has used.
func processorTime() time.Duration {
	var usage syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &usage) // It fails only for invalid arguments.
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}
