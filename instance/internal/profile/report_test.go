package profile

import (
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/message/meter"
)

// openAlone returns a profile that does not run, and has no peers.
func openAlone(t testing.TB) *Profile {
	return Open(Config{Dir: t.TempDir(), Running: func(meter.Visitor) {}})
}

func TestSeriesHasMinutesForThreeHoursAndThenHours(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := openAlone(t)
		began := time.Now()
		after := func(d time.Duration) {
			p.collect()
			time.Sleep(d)
			p.collect()
		}
		wantSeries := func(since time.Time, interval time.Duration, want admin.ProfileSeries) {
			t.Helper()
			report := p.sum(since, []index{p.ownIndex(false)})
			got := rowOf(report, orders).Series
			if fmt.Sprint(got) != fmt.Sprint(want) || report.IntervalMs != interval.Milliseconds() {
				t.Errorf("the series has %v by %d ms, want %v by %v", got, report.IntervalMs, want, interval)
			}
		}

		p.Count(orders, 100*time.Microsecond, true)
		after(2 * time.Minute)
		p.Count(orders, 0, false)
		p.Skip(orders)
		wantSeries(began.Add(-24*time.Hour), time.Minute, admin.ProfileSeries{
			Runs: []uint64{1, 0, 1}, Failures: []uint64{1, 0, 0}, Duplicates: []uint64{0, 0, 1},
			P50Us: []int64{100, 0, 0}, P99Us: []int64{100, 0, 0},
		})

		after(4 * time.Hour)
		p.Count(orders, 0, false)
		wantSeries(began.Add(-24*time.Hour), time.Hour, admin.ProfileSeries{
			Runs: []uint64{2, 0, 0, 0, 1}, Failures: []uint64{1, 0, 0, 0, 0}, Duplicates: []uint64{1, 0, 0, 0, 0},
			P50Us: []int64{100, 0, 0, 0, 0}, P99Us: []int64{100, 0, 0, 0, 0},
		})
		wantSeries(time.Now().Add(-3*time.Hour), time.Minute, admin.ProfileSeries{
			Runs: []uint64{1}, Failures: []uint64{0}, Duplicates: []uint64{0}, P50Us: []int64{0}, P99Us: []int64{0},
		})

		after(7*24*time.Hour - 2*time.Hour)
		if got := rowOf(p.ownReport(), orders).Runs; got != 1 {
			t.Errorf("after a week the profile has %d runs, want only the last one", got)
		}
	})
}

func TestPercentilesAreWithinFivePercent(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for typical := 300 * time.Microsecond; typical < 1000*time.Hour; typical = typical * 17 / 10 {
		p := openAlone(t)
		times := make([]time.Duration, 60)
		for i := range times {
			times[i] = time.Duration(float64(typical) * math.Exp(random.NormFloat64()/2))
			p.Count(charge, times[i], false)
			if i == 20 { // The rest is counted as if by another master.
				p.collect()
				p.drafts = [len(scales)]draft{}
			}
		}

		slices.Sort(times)
		row := rowOf(p.ownReport(), charge)
		for want, got := range map[time.Duration]int64{times[29]: *row.P50Us, times[59]: *row.P99Us} {
			if off := math.Abs(float64(got)/float64(want.Microseconds()) - 1); off > 0.04 {
				t.Errorf("a percentile is %d µs, want %v", got, want)
			}
		}
	}
}

func TestFurtherNamesAreSummedAsOther(t *testing.T) {
	p := openAlone(t)
	for i := range maxSteps + 50 {
		p.Count(meter.OfStep("orders", fmt.Sprint("mail ", i), admin.StepProducer), time.Millisecond, false)
	}
	for i := range maxWorkflows + 9 {
		p.Count(meter.OfWorkflow(fmt.Sprint("import ", i)), time.Millisecond, false)
	}

	report := p.ownReport()
	steps := rowOf(report, meter.OfStep("orders", otherName, admin.StepService)).Runs
	workflows := rowOf(report, meter.OfWorkflow(otherName)).Runs
	if rows := len(report.Steps); steps != 50 || workflows != 10 || rows != maxSteps+maxWorkflows+2 {
		t.Errorf("%d rows sum %d further steps and %d further workflows, want 50 and 10", rows, steps, workflows)
	}
}

// fillWeek stores a week in which each of so many steps has run every second, with times that spread over a factor of
// about 300.
func fillWeek(p *Profile, steps int) {
	random := rand.New(rand.NewPCG(1, 2))
	for s, limits := range scales {
		var c counter
		for range limits.width / time.Second {
			c.Count(charge, time.Duration(float64(20*time.Millisecond)*math.Exp(0.8*random.NormFloat64())), false)
		}

		d := draft{header{Scale: scale(s)}, map[meter.Name]cell{}}
		for _, f := range c.take() {
			for i := range steps {
				d.cells[meter.OfStep("orders", fmt.Sprint("validate-step-", i), admin.StepService)] = f.encode()
			}
		}

		for ago := time.Duration(0); ago <= limits.kept; ago += limits.width {
			d.ID++
			d.Start = time.Now().Add(-ago).Truncate(limits.width).Unix()
			p.store.add(d.nextVersion())
		}
	}
}

func (s *store) bytes() int { return s.shelves[minutes].size + s.shelves[hours].size }

func TestWeekOf200StepsFitsAndMoreDropTheOldest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := openAlone(t)
		fillWeek(p, 200)
		if pages := len(p.store.all()); pages != 169+181 {
			t.Errorf("%d pages are kept in %d bytes, want all %d", pages, p.store.bytes(), 169+181)
		}

		p = openAlone(t)
		fillWeek(p, maxSteps)
		kept, _ := p.store.since(hours, time.Time{})
		oldest := header{Scale: hours, Start: time.Now().Add(-scales[hours].kept).Unix(), Version: 1}
		if p.store.bytes() > 14<<20 || !kept[len(kept)-1].start().Equal(time.Now()) || p.store.lacks(oldest) {
			t.Errorf("%d hours take %d bytes; want the newest within 14 MiB, and no fetch of older ones",
				len(kept), p.store.bytes())
		}
	})
}

// BenchmarkWeek measures the answer for a week of 200 steps.
func BenchmarkWeek(b *testing.B) {
	p := openAlone(b)
	fillWeek(p, 200)
	for b.Loop() {
		if _, err := json.Marshal(p.sum(time.Time{}, nil)); err != nil {
			b.Fatal(err)
		}
	}
	b.ReportMetric(float64(p.store.bytes())/(1<<20), "MiB")
}

func BenchmarkCount(b *testing.B) {
	var c counter
	for b.Loop() {
		c.Count(charge, time.Millisecond, false)
	}
}
