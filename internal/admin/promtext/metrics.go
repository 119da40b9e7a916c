// Package promtext writes metrics in Prometheus' text format.
package promtext

import (
	"math"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"
)

// Metrics builds a response in the Prometheus text format. The caller begins a metric family, adds its
// samples, and then begins the next. The zero value is ready to use. Names of metrics and labels are not
// checked, so they have to be valid. Values of labels may be any text.
type Metrics struct {
	text []byte
	name string // name of the current family
}

// metricsPrefix is the beginning of the names of all metrics.
const metricsPrefix = "interlok_ha_"

// ContentType is the Content-Type of the Prometheus text format.
const ContentType = "text/plain; version=0.0.4; charset=utf-8"

// Gauge begins a family of metrics whose values can rise and fall. name is given without the common prefix,
// and ends with the unit of the values.
func (m *Metrics) Gauge(name, help string) { m.family(name, help, "gauge") }

// Counter begins a family of metrics whose values only grow while the instance runs. name ends in _total.
func (m *Metrics) Counter(name, help string) { m.family(name, help, "counter") }

// Histogram begins a family of histograms. name ends with the unit of the observed values.
func (m *Metrics) Histogram(name, help string) { m.family(name, help, "histogram") }

func (m *Metrics) family(name, help, kind string) {
	m.name = metricsPrefix + name
	help = strings.NewReplacer(`\`, `\\`, "\n", `\n`).Replace(help)
	m.text = append(m.text, "# HELP "+m.name+" "+help+"\n# TYPE "+m.name+" "+kind+"\n"...)
}

// Value adds a sample to the current family. labels contains alternating names and values. No two samples of
// a family may have the same labels.
func (m *Metrics) Value(v float64, labels ...string) { m.sample("", formatFloat(v), labels) }

// Count is like [Metrics.Value] for a whole number, which it writes with all its digits.
func (m *Metrics) Count(n uint64, labels ...string) { m.sample("", strconv.FormatUint(n, 10), labels) }

// Buckets adds a histogram to the current family. counts has the number of observed values in each bucket, and sum is
// their total. bounds has the upper bound of each bucket but the last, which has none.
func (m *Metrics) Buckets(bounds []float64, counts []uint64, sum float64, labels ...string) {
	var total uint64
	for i, n := range counts {
		bound := math.Inf(1)
		if i < len(bounds) {
			bound = bounds[i]
		}

		total += n
		m.sample("_bucket", strconv.FormatUint(total, 10), append(slices.Clip(labels), "le", formatFloat(bound)))
	}

	m.sample("_sum", formatFloat(sum), labels)
	m.sample("_count", strconv.FormatUint(total, 10), labels)
}

// formatFloat writes infinity and NaN as the format requires.
func formatFloat(v float64) string { return strconv.FormatFloat(v, 'g', -1, 64) }

// sample adds one line, whose name is that of the current family with the suffix.
func (m *Metrics) sample(suffix, number string, labels []string) {
	m.text = append(m.text, m.name+suffix...)
	for i := 0; i+1 < len(labels); i += 2 {
		separator := ","
		if i == 0 {
			separator = "{"
		}
		value := labelEscaper.Replace(strings.ToValidUTF8(labels[i+1], string(utf8.RuneError)))
		m.text = append(m.text, separator+labels[i]+`="`+value+`"`...)
	}
	if len(labels) > 1 {
		m.text = append(m.text, '}')
	}

	m.text = append(m.text, " "+number+"\n"...)
}

// Flag adds a sample to the current family, with the value 1 if on is true, and 0 otherwise.
func (m *Metrics) Flag(on bool, labels ...string) { m.Value(float64(boolToInt(on)), labels...) }

// OneGauge writes a gauge with one sample and no labels.
func (m *Metrics) OneGauge(name, help string, v float64) {
	m.Gauge(name, help)
	m.Value(v)
}

// OneFlag writes a gauge with the value 1 or 0 and no labels.
func (m *Metrics) OneFlag(name, help string, on bool) { m.OneGauge(name, help, float64(boolToInt(on))) }

// OneCounter writes a counter with one sample and no labels.
func (m *Metrics) OneCounter(name, help string, v uint64) {
	m.Counter(name, help)
	m.Value(float64(v))
}

// Write adds text that is already in the Prometheus text format. It has to contain whole metric
// families, whose names are not used yet.
func (m *Metrics) Write(p []byte) (int, error) {
	m.text = append(m.text, p...)
	return len(p), nil
}

// String returns the text that has been written so far.
func (m *Metrics) String() string { return string(m.text) }

var labelEscaper = strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`)

func boolToInt(b bool) int {
	if b {
		return 1
	}
	return 0
}
