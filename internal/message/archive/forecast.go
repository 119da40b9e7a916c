package archive

import (
	"slices"
	"time"
)

// A burst of deliveries must not cause advice, but a steady rate must cause it early. So a rate counts only if most
// periods of a window have reached it, and a short window predicts only the near future. The long windows detect
// senders that work in batches, such as once a night.

// periodsPerWindow is how many complete periods each window of the forecast has.
const periodsPerWindow = 6

// windows lists the length of each window's periods, and how far ahead it predicts.
var windows = [...]struct{ period, horizon time.Duration }{
	{10 * time.Second, time.Hour},
	{100 * time.Second, 12 * time.Hour},
	{10 * time.Minute, MaxTime},
	{time.Hour, MaxTime},
	{24 * time.Hour, MaxTime},
}

// usualIDMemory is how many bytes an id takes in a full segment and in the index.
const usualIDMemory = 22

// rateMeter counts events in the present period of each window, and in the complete ones before it. The periods of a
// window are a ring buffer.
type rateMeter [len(windows)][periodsPerWindow + 1]struct{ period, count int64 }

// add counts n events at the time now.
func (m *rateMeter) add(now, n int64) {
	for i, w := range windows {
		period := max(0, now) / w.period.Milliseconds()
		b := &m[i][period%(periodsPerWindow+1)]
		if b.period != period {
			b.period = period
			b.count = 0
		}
		b.count += n
	}
}

// rate returns the events per second in windows[window]. It is the highest rate that most periods of that window have
// reached.
func (m *rateMeter) rate(window int, now int64) float64 {
	length := windows[window].period
	var counts [periodsPerWindow]int64
	for _, b := range m[window] {
		if age := now/length.Milliseconds() - b.period; age >= 1 && age <= periodsPerWindow {
			counts[age-1] += b.count
		}
	}

	slices.Sort(counts[:])
	return float64(counts[(periodsPerWindow-1)/2]) / length.Seconds()
}

// Shortage predicts that the archive will run out of memory.
type Shortage struct {
	// Rate is how many deliveries of the workflow end in a second.
	Rate float64
	// In is the time until the first loss, at the earliest.
	In time.Duration
	// MaxBytes is a value of failover.cache.max.bytes that suffices for all workflows, with a fifth to spare. Machines
	// names the instances that have less.
	MaxBytes int64
	Machines string
}

// demand returns how many bytes a second the workflow adds at the rate that windows[window] has measured, and the most
// memory that it will then take.
func (w *workflow) demand(window int, now int64) (growth, peak float64) {
	if len(w.promises) == 0 { // Such a workflow takes only the memory that the others leave.
		return 0, 0
	}

	// The average includes one usual segment, so that the first few ids do not decide it.
	idMemory := float64(w.memory+SegmentHashes*usualIDMemory) / float64(w.ids+SegmentHashes)
	growth = w.throughput.rate(window, now) * idMemory
	peak = growth * msToDuration(max(now, w.promisedUntil(now))-now).Seconds()

	// If the workflow has that much memory already, its old ids expire at least as fast as new ones arrive.
	if peak <= float64(w.memory) {
		return 0, float64(w.memory)
	}
	return growth, peak
}

// forecast returns the workflows with a promise that will lose deliveries for lack of memory, if their rates continue.
// The shortest window that predicts a loss decides.
func (c *Catalog) forecast(now int64, b *Budget) map[*workflow]*Shortage {
	if b == nil {
		return nil
	}

	room := float64(b.Room())
	share := room / float64(2*max(1, c.countPromising()))
	for i, window := range windows {
		var growth, peak float64
		for _, w := range c.workflows {
			itsGrowth, itsPeak := w.demand(i, now)
			growth += itsGrowth
			peak += itsPeak
		}

		free := max(0, room-float64(b.Archive-c.spareMemory()))
		if peak <= room || free >= growth*window.horizon.Seconds() {
			continue
		}

		// The advised limit has a fifth to spare. The cap keeps the conversion from overflowing.
		limit := b.limitFor(int64(min(peak*1.2, 1<<56)))
		all := Shortage{
			In:       time.Duration(free / growth * float64(time.Second)),
			MaxBytes: b.maxBytesFor(limit),
			Machines: b.machinesBelow(limit),
		}

		short := map[*workflow]*Shortage{}
		for _, w := range c.workflows {
			// Eviction divides half of the room among the workflows, and spares what fits into its share. So a
			// workflow that has stopped growing can lose its deliveries to a small one.
			rate := w.throughput.rate(i, now)
			_, itsPeak := w.demand(i, now)
			if rate > 0 && itsPeak > share {
				short[w] = new(all)
				short[w].Rate = rate
			}
		}

		if len(short) > 0 {
			return short
		}
	}
	return nil
}
