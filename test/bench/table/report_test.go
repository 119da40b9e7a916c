//go:build linux

package table

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
)

const (
	// growthLimit is the most time or memory that ten times the size may take, as a multiple.
	growthLimit = 15
	// memoryNoise is the least added memory that counts for the growth, because a heap grows in steps.
	memoryNoise = 10e6
	// releaseLimit is the least rate that we want, as a share of the release's.
	releaseLimit = 0.95
)

// samples are the turns of one side in one line.
type samples []sample

func median(count int, of func(i int) float64) float64 {
	values := make([]float64, count)
	for i := range values {
		values[i] = of(i)
	}
	slices.Sort(values)
	return (values[(count-1)/2] + values[count/2]) / 2
}

func (s samples) median(of func(sample) float64) float64 {
	return median(len(s), func(i int) float64 { return of(s[i]) })
}

// forEach returns a total of all turns, divided by their operations. A median would leave out costs that come in lumps.
func (s samples) forEach(of func(sample) float64) float64 {
	var total, operations float64
	for _, one := range s {
		total += of(one)
		operations += float64(one.Operations)
	}
	return total / operations
}

// seconds returns the time of the turn for one operation, which is the inverse of the rate.
func (s sample) seconds() float64 { return s.Took.Seconds() / float64(s.Operations) }

func (s samples) seconds() float64 { return s.median(sample.seconds) }

func (s samples) cpu() float64 {
	return s.forEach(func(s sample) float64 { return s.used.cpu.Seconds() })
}

func (s samples) written() float64 {
	return s.forEach(func(s sample) float64 { return float64(s.used.written) })
}

func (s samples) p99() float64 {
	if len(s) == 0 {
		return 0
	}
	return s.median(func(s sample) float64 { return s.P99.Seconds() })
}

func (s samples) addedMemory() float64 {
	return s.median(func(s sample) float64 { return float64(s.used.memory) })
}

// rateOver returns the median of the rounds' rates, each divided by that of the other side in the same round.
func (s samples) rateOver(other samples) float64 {
	return median(len(s), func(i int) float64 { return other[i].seconds() / s[i].seconds() })
}

// ratios formats the rate and the operations for each second of processor time, as multiples of the other side's.
func (s samples) ratios(other samples) string {
	if len(other) == 0 {
		return ""
	}
	return fmt.Sprintf("%.2f, %.2f", s.rateOver(other), other.cpu()/s.cpu())
}

// report prints the lines in Markdown, as they are measured.
type report struct{ lines []*line }

func (r *report) find(name string) *line {
	if i := slices.IndexFunc(r.lines, func(l *line) bool { return l.name == name }); i >= 0 {
		return r.lines[i]
	}
	return nil
}

// growth returns by how much the time and the added memory exceed those at a tenth of the size, or zeros.
func (r *report) growth(l *line) (time, memory float64) {
	tenth := r.find(l.tenth)
	if tenth == nil {
		return 0, 0
	}

	time = l.ours.seconds() / tenth.ours.seconds()
	memory = max(l.ours.addedMemory(), memoryNoise) / max(tenth.ours.addedMemory(), memoryNoise)
	return time, memory
}

func (r *report) printHead() {
	printHead("line", "unit of size", "time", "p99", "CPU", "written", "memory, added", "growth: time, memory",
		"baseline", "its time", "its CPU", "against it: rate, CPU", "against the release: rate, CPU",
		"the release's p99")
}

func (r *report) add(l *line) {
	r.lines = append(r.lines, l)

	growth := ""
	if time, memory := r.growth(l); time > 0 {
		growth = fmt.Sprintf("%.1f, %.1f", time, memory)
	}
	peak := l.ours.median(func(s sample) float64 { return float64(s.peak) })

	printRow(l.name, l.unit, duration(l.ours.seconds()), duration(l.ours.p99()), duration(l.ours.cpu()),
		fmt.Sprintf("%.1f kB", l.ours.written()/1e3),
		fmt.Sprintf("%.0f, %.0f MB", peak/1e6, l.ours.addedMemory()/1e6), growth,
		l.baseline, duration(l.base.seconds()), duration(l.base.cpu()),
		l.ours.ratios(l.base), l.ours.ratios(l.released), duration(l.released.p99()))
}

func (r *report) printSummary() {
	printHead("target", "measured", "wanted")
	for _, l := range r.lines {
		if target := rateTargets[*roundTrip][l.name]; target != 0 {
			printRow(fmt.Sprintf("%s against %s: rate, CPU", l.name, l.baseline), l.ours.ratios(l.base),
				fmt.Sprint("a rate of at least ", target))
		}
	}
	if fewer, many := r.find(fewerEffects), r.find(manyEffects); fewer != nil && many != nil {
		printRow("bytes written by "+manyEffects+" against "+fewerEffects,
			fmt.Sprintf("%.1f", many.ours.written()/fewer.ours.written()), fmt.Sprint("at most ", bytesTarget))
	}

	printHead("to look at", "why")
	worstFirst := slices.SortedFunc(slices.Values(r.lines), func(a, b *line) int {
		return cmp.Compare(a.ours.rateOver(a.base), b.ours.rateOver(b.base))
	})
	for _, l := range worstFirst {
		if l.ours.rateOver(l.base) < 1 {
			printRow(l.name, fmt.Sprintf("rate and CPU against %s are %s", l.baseline, l.ours.ratios(l.base)))
		}
	}
	for _, l := range r.lines {
		if time, memory := r.growth(l); max(time, memory) > growthLimit {
			// If the baseline's time has grown as much, the machine has probably slowed down between the two lines.
			base := l.base.seconds() / r.find(l.tenth).base.seconds()
			printRow(l.name, fmt.Sprintf("time grows by %.1f (the baseline's by %.1f), and memory by %.1f",
				time, base, memory))
		}
	}
	for _, l := range r.lines {
		if len(l.released) > 0 && l.ours.rateOver(l.released) < releaseLimit {
			printRow(l.name, "rate and CPU against the release are "+l.ours.ratios(l.released))
		}
	}
	fmt.Println()
}

// duration formats seconds with three digits. Zero means that they were not measured.
func duration(seconds float64) string {
	if seconds == 0 {
		return ""
	}

	d := time.Duration(seconds * 1e9)
	unit := time.Nanosecond
	for d/unit >= 1000 {
		unit *= 10
	}
	return d.Round(unit).String()
}

func printHead(cells ...string) {
	fmt.Println()
	printRow(cells...)
	fmt.Println("|" + strings.Repeat("---|", len(cells)))
}

func printRow(cells ...string) { fmt.Println("|", strings.Join(cells, " | "), "|") }
