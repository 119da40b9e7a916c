package profile

import (
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/promtext"
	"github.com/interlok-ha/interlok-ha/internal/message/meter"
	"github.com/interlok-ha/interlok-ha/test/effort"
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
			report := p.sum(since, began, []index{p.ownIndex(false)})
			got := rowOf(report, orders).Series
			if fmt.Sprint(got) != fmt.Sprint(want) || report.IntervalMs != interval.Milliseconds() {
				t.Errorf("the series has %v by %d ms, want %v by %v", got, report.IntervalMs, want, interval)
			}
		}

		p.Count(failed(orders, 100*time.Microsecond))
		after(2 * time.Minute)
		p.Count(succeeded(orders, 0))
		p.Skip(orders)
		wantSeries(began.Add(-24*time.Hour), time.Minute, admin.ProfileSeries{
			Runs: []uint64{1, 0, 1}, Failures: []uint64{1, 0, 0}, Duplicates: []uint64{0, 0, 1},
			P50Us: []int64{100, 0, 0}, P99Us: []int64{100, 0, 0}, MaxUs: []int64{100, 0, 0},
		})

		after(4 * time.Hour)
		p.Count(succeeded(orders, 0))
		wantSeries(began.Add(-24*time.Hour), time.Hour, admin.ProfileSeries{
			Runs: []uint64{2, 0, 0, 0, 1}, Failures: []uint64{1, 0, 0, 0, 0}, Duplicates: []uint64{1, 0, 0, 0, 0},
			P50Us: []int64{100, 0, 0, 0, 0}, P99Us: []int64{100, 0, 0, 0, 0}, MaxUs: []int64{100, 0, 0, 0, 0},
		})
		noCounts, noTimes := make([]uint64, 181), make([]int64, 181)
		wantSeries(time.Now().Add(-3*time.Hour), time.Minute, admin.ProfileSeries{
			Runs: append(make([]uint64, 180), 1), Failures: noCounts, Duplicates: noCounts,
			P50Us: noTimes, P99Us: noTimes, MaxUs: noTimes,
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
			p.Count(succeeded(charge, times[i]))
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
		p.Count(succeeded(meter.OfStep("orders", fmt.Sprint("mail ", i), admin.StepProducer), time.Millisecond))
	}
	for i := range maxWorkflows + 9 {
		p.Count(succeeded(meter.OfWorkflow(fmt.Sprint("import ", i)), time.Millisecond))
	}

	report := p.ownReport()
	steps := rowOf(report, meter.OfStep("orders", otherName, admin.StepService)).Runs
	workflows := rowOf(report, meter.OfWorkflow(otherName)).Runs
	if rows := len(report.Steps); steps != 50 || workflows != 10 || rows != maxSteps+maxWorkflows+2 {
		t.Errorf("%d rows sum %d further steps and %d further workflows, want 50 and 10", rows, steps, workflows)
	}
}

const uuid = "0b8f6a52-7c1e-4d0a-9f43-5be2c7d81a96"

// fillWeek stores a week in which each of so many steps has run every second, with times that spread over a factor of
// about 300.
func fillWeek(p *Profile, steps int, slowestID string) {
	random := rand.New(rand.NewPCG(1, 2))
	for s, limits := range scales {
		var c counter
		for range limits.width / time.Second {
			c.Count(succeeded(charge, time.Duration(float64(20*time.Millisecond)*math.Exp(0.8*random.NormFloat64()))))
		}

		d := draft{header{Scale: scale(s)}, map[meter.Name]cell{}, map[meter.Name]time.Time{}}
		for _, f := range c.take() {
			f.slowestID = slowestID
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

// shrinkStore divides the room of the store until the test ends, and returns the divisor. The test divides its steps by
// it too, because it takes a second to fill the real room. The divisor is 1 in a thorough run.
func shrinkStore(t *testing.T) (divisor int) {
	original := scales
	t.Cleanup(func() { scales = original })

	divisor = effort.Count(8, 1)
	for s := range scales {
		scales[s].room /= divisor
	}
	return divisor
}

func TestWeekOf200StepsFitsAndMoreDropTheOldest(t *testing.T) {
	divisor := shrinkStore(t)
	synctest.Test(t, func(t *testing.T) {
		p := openAlone(t)
		fillWeek(p, 200/divisor, uuid)
		pages := p.store.all()
		isHourWithoutIDs := func(p *page) bool { return p.Scale == hours && p.idBytes == 0 }
		if len(pages) != 169+181 || slices.ContainsFunc(pages, isHourWithoutIDs) {
			t.Errorf("%d pages are kept in %d bytes, want all, and the ids of each hour", len(pages), p.store.bytes())
		}

		p = openAlone(t)
		fillWeek(p, maxSteps/divisor, uuid)
		kept, _ := p.store.since(hours, time.Time{})
		oldest := header{Scale: hours, Start: time.Now().Add(-scales[hours].kept).Unix(), Version: 1}
		room := 16 << 20 / divisor
		hasNewest := kept[len(kept)-1].start().Equal(time.Now())
		if len(kept) >= 169 || p.store.bytes() > room || !hasNewest || p.store.lacks(oldest) {
			t.Errorf("%d hours take %d bytes; want only the newest within %d bytes, and no fetch of older ones",
				len(kept), p.store.bytes(), room)
		}
	})
}

// BenchmarkWeek measures the answer for a week of 200 steps.
func BenchmarkWeek(b *testing.B) {
	p := openAlone(b)
	fillWeek(p, 200, uuid)
	for b.Loop() {
		if _, err := json.Marshal(p.sum(time.Time{}, time.Now(), nil)); err != nil {
			b.Fatal(err)
		}
	}
	b.ReportMetric(float64(p.store.bytes())/(1<<20), "MiB")
}

func BenchmarkCount(b *testing.B) {
	var c counter
	for b.Loop() {
		c.Count(succeeded(charge, time.Millisecond))
	}
}

func TestEachMaximumNamesItsMessageForAWeek(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := openAlone(t)
		count := func(id string, took time.Duration) {
			p.Count(meter.Run{Name: charge, ID: id, Took: took})
			p.collect()
		}

		count("quick", time.Second)
		count("spike", 30*time.Second)
		count("later", 2*time.Second)
		time.Sleep(time.Hour)
		p.collect()
		count("next hour", time.Second)
		time.Sleep(6 * 24 * time.Hour)
		p.store.save()

		restarted := Open(p.cfg)
		row := rowOf(restarted.ownReport(), charge)
		ids := row.Series.SlowestIDs[:3]
		if row.SlowestID != "spike" || !slices.Equal(ids, []string{"spike", "next hour", ""}) {
			t.Errorf("the slowest message is %q, and in the first hours %q", row.SlowestID, ids)
		}

		var m promtext.Metrics
		p.WriteMetrics(&m)
		if strings.Contains(m.String(), "spike") {
			t.Errorf("the metrics name a message:\n%s", m.String())
		}
	})
}

func TestIDsGiveWayBeforeFigures(t *testing.T) {
	divisor := shrinkStore(t)
	synctest.Test(t, func(t *testing.T) {
		p := openAlone(t)
		fillWeek(p, 200/divisor, strings.Repeat("x", 200))

		pages, _ := p.store.since(hours, time.Time{})
		oldest, newest := pages[0], pages[len(pages)-1]
		if room := 16 << 20 / divisor; len(p.store.all()) != 169+181 || p.store.bytes() > room {
			t.Errorf("%d pages take %d bytes, want all within %d", len(p.store.all()), p.store.bytes(), room)
		}
		if oldest.idBytes != 0 || newest.idBytes == 0 {
			t.Errorf("ids take %d bytes in the oldest hour and %d in the newest, want only the newest to have any",
				oldest.idBytes, newest.idBytes)
		}
	})
}

func TestRemaindersCompleteTheTimeOfAWorkflow(t *testing.T) {
	p := openAlone(t)
	p.Count(succeeded(charge, time.Second))
	p.Count(meter.Run{Name: orders, Took: 10 * time.Second, NoStep: 4 * time.Second, Waited: 5 * time.Second})
	p.cfg.Running = func(visit meter.Visitor) {
		visit(meter.Run{Name: orders, Took: 10 * time.Second, Waited: 10 * time.Second})
	}

	var got []string
	report := p.ownReport()
	for _, r := range report.Rows() {
		got = append(got, fmt.Sprintf("%s %.2f", r.Kind, r.Share))
	}
	if want := []string{"workflow 1.00", "producer 0.05", "waiting 0.75", "no-step 0.20"}; !slices.Equal(got, want) {
		t.Errorf("the kinds and shares are %q, want %q", got, want)
	}

	// Scripts sum and rank the steps.
	if len(report.Steps) != 2 {
		t.Errorf("the steps are %+v, want only the workflow and its producer", report.Steps)
	}
}

func TestAxisHasTheChosenTimeBackToTheFirstStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := openAlone(t)
		firstStart := time.Now()
		time.Sleep(30 * time.Minute)
		p.collect()
		for range 60 {
			p.Count(succeeded(orders, time.Second))
		}
		p.collect()

		for chosen, want := range map[time.Duration]time.Duration{
			20 * time.Minute: 20 * time.Minute,
			24 * time.Hour:   30 * time.Minute,
		} {
			report := p.sum(time.Now().Add(-chosen), firstStart, nil)
			row := rowOf(report, orders)
			if got := time.Since(report.Since.Time); got != want || row.PerMinute != 60/want.Minutes() {
				t.Errorf("the last %v have an axis of %v and %v a minute, want %v", chosen, got, row.PerMinute, want)
			}
		}
	})
}

func TestIdleNamesMakeRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newNetwork(t).start(1, t.TempDir())
		for round := range 3 {
			for i := range maxSteps {
				p.Count(succeeded(meter.OfStep("orders", fmt.Sprint("ship ", round, i), admin.StepProducer), 1))
			}
			synctest.Sleep(idleAfter + 3*period)
		}
		p.Count(succeeded(charge, time.Second))
		p.collect()

		pages, _ := p.store.since(hours, time.Time{})
		runs := map[meter.Name]uint64{}
		for name, c := range pages[0].cells() {
			totals, _, _ := new(figures).addCell(c)
			runs[name] = totals.runs
		}
		others := runs[meter.OfStep("orders", otherName, admin.StepService)]
		if runs[charge] != 1 || len(runs) != maxSteps+1 || others != 2*maxSteps+1 {
			t.Errorf("the hour has %d rows, %d runs of the new step and %d others", len(runs), runs[charge], others)
		}
	})
}

func TestWorkflowOfTheJarHasNoRow(t *testing.T) {
	p := openAlone(t)
	p.Count(meter.Run{Name: meter.OfWorkflow(jarWorkflow), Took: time.Second, NoStep: time.Second})
	if rows := p.ownReport().Steps; len(rows) > 0 {
		t.Errorf("the rows are %+v, want none", rows)
	}
}

func TestCountingAllocatesNothing(t *testing.T) {
	var c counter
	run := meter.Run{Name: orders, ID: uuid, Took: time.Second, NoStep: time.Millisecond, Waited: time.Millisecond}
	count := func() {
		run.Took++ // Each run is the slowest so far.
		c.Count(run)
	}
	if allocations := testing.AllocsPerRun(100, count); allocations > 0 {
		t.Errorf("counting a run allocates %v times", allocations)
	}
}
