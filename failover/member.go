package failover

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/internal/host/smallfile"
	"github.com/interlok-ha/interlok-ha/internal/host/statedir"
)

// With a cluster id the state directory identifies the member, and the instance's name is only a label. See PROTOCOL.md
// §6.4.

// homeFile says where a state directory belongs. Its first line has the cluster's id, and its second the hardware
// addresses of the machine's network cards.
const homeFile = "home"

// ownCards returns the hardware addresses of this machine's network cards. It is a variable, so that tests need no
// hardware.
var ownCards = statedir.NetworkCards

// home is the content of homeFile. It is zero if the directory was never used with an id.
type home struct{ cluster, cards string }

func readHome(dir string) (h home) {
	b, _, _ := smallfile.Read(filepath.Join(dir, homeFile))
	h.cluster, h.cards, _ = strings.Cut(strings.TrimSuffix(string(b), "\n"), "\n")
	return h
}

// isOnOtherMachine reports whether the directory is now on another machine, such as a clone, because none of the given
// network cards is among the recorded ones. It is false in a container, which has no cards.
func (h home) isOnOtherMachine(cards []string) bool {
	isKnown := func(card string) bool { return slices.Contains(strings.Fields(h.cards), card) }
	return h.cards != "" && len(cards) > 0 && !slices.ContainsFunc(cards, isKnown)
}

// checkHome returns an error if the state directory belongs to another cluster, or if failover.cluster.id has changed
// since the last start.
func (d Named) checkHome() error {
	if was := readHome(d.Dir).cluster; d.ClusterID != "" && was != "" && was != d.ClusterID {
		return fmt.Errorf("%s has the state of another cluster, whose failover.cluster.id is %q; move the directory "+
			"away, or choose another with failover.state.dir", d.Dir, was)
	}

	link := d.withoutID().Dir
	if was := readHome(link).cluster; d.mayMigrate() && was != "" && was != d.ClusterID {
		return fmt.Errorf("failover.cluster.id was %s at the last start, and with another id this instance would "+
			"lose its state; set that id again, or to begin without the state, remove the link %s", was, link)
	}
	return nil
}

// openMember implements [Named.Open] for a cluster with an id.
func (d Named) openMember(wait time.Duration) (_ *Store, st election.State, o Origin, err error) {
	if err := d.checkHome(); err != nil {
		return nil, st, o, err
	}

	var lock *os.File
	if d.mayMigrate() {
		if lock, o, err = d.migrate(wait); err != nil {
			return nil, st, o, err
		}
	}

	s, saved, err := openStore(d.Dir, lock, wait)
	if err != nil {
		return nil, st, o, err
	}

	was := readOwner(d.Dir)
	before := readHome(d.Dir)
	cards := ownCards()

	renamed := was.name != "" && was.name != d.Name
	elsewhere := before.isOnOtherMachine(cards)

	// With a cluster id, a new name on the same machine is only a new label for the same member.
	if before.cluster != "" && renamed && !elsewhere {
		was.name = d.Name
	}
	if renamed && elsewhere {
		d.ByHost = false
		was.place = "" // a clone is neither a recreated container nor the original instance
	}

	st, o.Node = d.identify(saved, was, o.From != "", s.lacksCommitsFlag)
	if o.Node == "" {
		o.Node = d.Name
	}
	s.recordOwner(d.ownerWith(o.Node), st, saved)

	// Record the machine's network cards, by which a later start recognises a clone. A clone may start under its
	// original's name first, so the cards of another machine are recorded only once the name has changed too.
	if now := (home{d.ClusterID, strings.Join(cards, " ")}); now != before && (renamed || !elsewhere) {
		// After an error the next start tries again, and the election reports a directory that cannot be written.
		_ = smallfile.Replace(filepath.Join(d.Dir, homeFile), []byte(now.cluster+"\n"+now.cards+"\n"))
	}

	if !d.Chosen {
		statedir.Label(d.Dir, d.Name)
		statedir.Redeem(d.Dir)
	}
	return s, st, o, nil
}

// mayMigrate reports whether this may be the first start since failover.cluster.id was set. The default state directory
// is then named after that id, and does not exist yet.
func (d Named) mayMigrate() bool {
	_, err := os.Lstat(d.Dir)
	return d.ClusterID != "" && !d.Chosen && errors.Is(err, fs.ErrNotExist)
}

// withoutID returns d as it was before failover.cluster.id was set, when the default state directory was named after
// the instance.
func (d Named) withoutID() Named {
	d.Dir = filepath.Join(filepath.Dir(d.Dir), d.Name)
	d.ClusterID = ""
	return d
}

// migrate keeps the state when failover.cluster.id is set for the first time. It moves the directory that is named
// after the instance to d.Dir, and returns its lock, if any.
func (d Named) migrate(wait time.Duration) (lock *os.File, o Origin, err error) {
	old := d.withoutID()
	hasID := func(dir string) bool { return readHome(dir).cluster != "" }
	if _, err := os.Stat(old.Dir); err != nil || hasID(old.Dir) {
		// No usable directory has this name, but the host may have been renamed, so look at the others.
		if !d.ByHost {
			return nil, o, nil
		}
		return takeOver(slices.DeleteFunc(old.otherStateDirs(), hasID), time.Now().Add(wait), d.inherit)
	}

	if err := checkUsable(old.Dir); err != nil {
		return nil, o, err
	}
	if lock, err = lockDir(filepath.Join(old.Dir, "lock"), wait); err != nil {
		return nil, o, withOwnerRemedy(err)
	}

	if err := moveDir(old.Dir, d.Dir); err != nil {
		_ = lock.Close()
		return nil, o, fmt.Errorf("cannot move the state to the directory of failover.cluster.id: %w; "+
			"to leave it where it is, set failover.state.dir = %s", err, old.Dir)
	}
	return lock, o, nil
}
