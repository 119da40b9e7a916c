// Package clone keeps the clone of a machine out of the original's cluster. A clone has the cluster key, so a record
// beside the key says which machine was given it.
package clone

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
	"github.com/interlok-ha/interlok-ha/internal/host/smallfile"
	"github.com/interlok-ha/interlok-ha/internal/host/statedir"
)

// Machine identifies a machine. Its record has the host name in the first line, and the cards in the second.
type Machine struct {
	Host  string
	Cards []string // Cards has the hardware addresses of the network cards.
}

// Here returns the machine on which this process runs.
func Here() Machine {
	host, _ := os.Hostname() // Without a host name, the cards decide.
	return Machine{Host: host, Cards: statedir.NetworkCards()}
}

// RecordFile returns the path of the record that belongs to a key file.
func RecordFile(keyFile string) string { return keyFile + ".machine" }

// Record stores that a key file belongs to m, and reports whether that has changed the record. A machine without cards,
// such as a container, is not recorded.
func (m Machine) Record(keyFile string) (changed bool, _ error) {
	text := m.Host + "\n" + strings.Join(m.Cards, " ") + "\n"
	before, _, _ := smallfile.Read(RecordFile(keyFile)) // A record that cannot be read is written again.
	if len(m.Cards) == 0 || string(before) == text {
		return false, nil
	}

	if err := smallfile.ReplacePublic(RecordFile(keyFile), text); err != nil {
		return false, fmt.Errorf("cannot record this machine beside its key: %w", err)
	}
	return true, nil
}

// Suspicion says why a machine may be a clone. Its fields are those of config.Fault.
type Suspicion struct {
	Place   string
	Wrong   string
	Instead string
}

// Check returns a suspicion if the key file is recorded for another machine than m, and otherwise nil. keyFile may be
// empty.
func (m Machine) Check(keyFile string) *Suspicion {
	if keyFile == "" {
		return nil
	}

	text, _, _ := smallfile.Read(RecordFile(keyFile)) // Without a record there is no check.
	host, cards, _ := strings.Cut(string(text), "\n")
	if !m.differsFrom(Machine{Host: host, Cards: strings.Fields(cards)}) {
		return nil
	}

	join := shell.Interlok("join")
	if dir, _ := filepath.Abs(filepath.Dir(keyFile)); dir != shell.SystemDir {
		join = join.Then("--dir", dir)
	}
	return &Suspicion{
		Place: RecordFile(keyFile),
		Wrong: fmt.Sprintf("the cluster key was given to %.64q, which has another host name and other MAC addresses, "+
			"so this machine may be a clone", host),
		Instead: "if it takes the place of that machine, as after a restore from an image, run " + shell.Plain(join) +
			" without a token, which keeps the state; otherwise see docs/machines.md#clone-or-restore",
	}
}

// differsFrom reports whether two machines have neither the host name nor a card in common. A container has no cards,
// and may run on either, so it differs from none.
func (m Machine) differsFrom(other Machine) bool {
	if len(m.Cards) == 0 || len(other.Cards) == 0 {
		return false
	}

	isShared := func(card string) bool { return slices.Contains(other.Cards, card) }
	return m.Host != other.Host && !slices.ContainsFunc(m.Cards, isShared)
}
