// Package promtext writes metrics in Prometheus' text format.
package promtext

import (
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

func (m *Metrics) family(name, help, kind string) {
	m.name = metricsPrefix + name
	help = strings.NewReplacer(`\`, `\\`, "\n", `\n`).Replace(help)
	m.text = append(m.text, "# HELP "+m.name+" "+help+"\n# TYPE "+m.name+" "+kind+"\n"...)
}

// Value adds a sample to the current family. labels contains alternating names and values. No two samples of
// a family may have the same labels.
func (m *Metrics) Value(v float64, labels ...string) {
	m.text = append(m.text, m.name...)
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

	// AppendFloat writes infinity and NaN as the format requires.
	m.text = append(m.text, ' ')
	m.text = strconv.AppendFloat(m.text, v, 'g', -1, 64)
	m.text = append(m.text, '\n')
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
