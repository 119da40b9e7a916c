//go:build linux

package machine

import "strconv"

// InNetwork returns a command that runs in the machine's network namespace. The machine need not be on.
func (m *Machine) InNetwork(command ...string) []string {
	return append([]string{"ip", "netns", "exec", m.space()}, command...)
}

// Throttle limits the traffic to the machine to a rate such as "400kbit".
func (m *Machine) Throttle(rate string) {
	m.net.t.Helper()
	m.net.onSwitch([]string{
		"tc", "qdisc", "replace", "dev", "v" + strconv.Itoa(m.Number), "root",
		"tbf", "rate", rate, "burst", "10k", "latency", "200ms",
	})
}

// Path returns the path by which the test reaches a file or socket of a machine that is on.
func (m *Machine) Path(path string) string { return "/proc/" + strconv.Itoa(m.leader) + "/root" + path }
