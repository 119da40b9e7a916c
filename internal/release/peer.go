package release

import (
	"cmp"
	"fmt"
)

// Levels is what an instance announces to its peers. The zero value means that its levels are not known.
type Levels struct {
	Level  uint8 `json:"level"`  // Level is the level of the instance's release.
	Oldest uint8 `json:"oldest"` // Oldest is the lowest level that the instance accepts in a peer.
}

// Own returns the levels of this build.
func Own() Levels { return Levels{Level: Level, Oldest: OldestLevel} }

// OrTooOld returns the levels of an instance that has announced p. An instance that announces none is refused.
func (p Levels) OrTooOld() Levels { return cmp.Or(p, Levels{Level: OldestLevel - 1}) }

// IsKnown reports whether p is more than the zero value.
func (p Levels) IsKnown() bool { return p.Level > 0 }

// IsTooOld reports whether this build does not accept a peer with these levels.
func (p Levels) IsTooOld() bool { return p.IsKnown() && p.Level < OldestLevel }

// IsTooNew reports whether a peer with these levels does not accept this build.
func (p Levels) IsTooNew() bool { return p.Oldest > Level }

// Check returns an error with the remedy if the named peer, which has these levels, may not share a cluster with this
// build. Unknown levels prove nothing, and so give nil.
func (p Levels) Check(name string) error {
	switch {
	case p.IsTooOld():
		return fmt.Errorf("the peer %q runs a release before %s, which cannot share a cluster with this one; "+
			"upgrade all machines to %[2]s first, or stop all machines and then start them with this release",
			name, OldestVersion)
	case p.IsTooNew():
		return fmt.Errorf("the peer %q runs a release that is too new to share a cluster with %s; "+
			"install that release here", name, Version)
	}
	return nil
}
