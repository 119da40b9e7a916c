package statedir

import (
	"path/filepath"
	"strings"

	"github.com/interlok-ha/interlok-ha/internal/host/smallfile"
)

// NetworkCards returns the hardware addresses by which a machine is distinguished from its clones: those of the
// interfaces that have a device, unlike bridges and veth pairs. It finds none in a container, or outside Linux.
func NetworkCards() (cards []string) {
	devices, _ := filepath.Glob("/sys/class/net/*/device") // the pattern is valid
	for _, device := range devices {
		b, _, _ := smallfile.Read(filepath.Join(filepath.Dir(device), "address"))
		cards = append(cards, strings.Fields(string(b))...)
	}
	return cards
}
