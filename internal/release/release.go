// Package release says which release this build is, and with which others it works.
//
// A release works only with the one before it: in a cluster, and between an instance and its programs. Code that serves
// only the upgrade from that release has a comment with the marker UPGRADE and that release's number in parentheses.
// The next release deletes such code.
package release

// Version is the release number, as in CHANGELOG.md. Development builds carry it too, and differ only in their Git
// revision.
const Version = "0.16.0"

const (
	// Level is the number that instances and programs announce to each other. It rises by one with each release, as
	// soon as the work on that release begins.
	Level = 17

	// OldestLevel is the lowest level with which this build works.
	OldestLevel = 16

	// OldestVersion is the release that has OldestLevel.
	OldestVersion = "0.16.0"
)
