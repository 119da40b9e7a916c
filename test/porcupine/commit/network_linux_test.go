package commit

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/test/lab"
	"github.com/interlok-ha/interlok-ha/test/system"
)

// network has a namespace for each host, and one for the bridge that joins them. Hosts are numbered from 0. The
// namespaces end with the test's process, see isolate.
type network struct {
	t     *testing.T
	base  string
	hosts int
}

// link is the connection between two hosts.
type link [2]int

func newNetwork(t *testing.T, hosts int) *network {
	w := &network{t: t, base: lab.Namespaces(), hosts: hosts}
	w.feed("netns add "+w.hub(), "ip", "-batch", "-")
	w.onHub("", system.Bridge("br0")...)
	for i := range hosts {
		w.feed("netns add "+w.space(i), "ip", "-batch", "-")
		w.onHub("", system.Cable("br0", fmt.Sprint("v", i), w.space(i), "eth0")...)
		card := "link set lo up\nlink set eth0 up\naddr add " + w.addr(i) + "/24 dev eth0"
		w.feed(card, "ip", "-n", w.space(i), "-batch", "-")
	}
	return w
}

func (w *network) hub() string        { return w.base + "-br" }
func (w *network) space(i int) string { return fmt.Sprintf("%s-%d", w.base, i) }
func (w *network) addr(i int) string  { return fmt.Sprintf("10.231.9.%d", i+1) }

// inside returns the words that start a program on a host.
func (w *network) inside(i int) []string {
	return []string{"nsenter", "--net=/run/netns/" + w.space(i)}
}

// feed runs a command with the given input.
func (w *network) feed(input string, words ...string) {
	w.t.Helper()
	cmd := exec.Command(words[0], words[1:]...)
	cmd.Stdin = strings.NewReader(input + "\n")
	if out, err := cmd.CombinedOutput(); err != nil {
		w.t.Fatalf("%v with %q: %v\n%s", words, input, err, out)
	}
}

// onHub runs a command with the given input in the namespace of the bridge.
func (w *network) onHub(input string, words ...string) {
	w.t.Helper()
	w.feed(input, append([]string{"nsenter", "--net=/run/netns/" + w.hub()}, words...)...)
}

// cut drops all frames on these links, and restores all other links in the same instant.
func (w *network) cut(links []link) {
	w.t.Helper()
	rules := "flush ruleset\ntable bridge split {\nchain forward {\ntype filter hook forward priority 0\n"
	for _, l := range links {
		rules += fmt.Sprintf("iifname v%d oifname v%d drop\niifname v%[2]d oifname v%[1]d drop\n", l[0], l[1])
	}
	w.onHub(rules+"}\n}", "nft", "-f", "-")
}

// around returns the links between the hosts of one side and all other hosts.
func (w *network) around(side ...int) (links []link) {
	inside := map[int]bool{}
	for _, i := range side {
		inside[i] = true
	}
	for _, i := range side {
		for other := range w.hosts {
			if !inside[other] {
				links = append(links, link{i, other})
			}
		}
	}
	return links
}
