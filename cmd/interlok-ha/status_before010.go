package main

import (
	"strings"

	"github.com/interlok-ha/interlok-ha/admin"
)

// saysMirrorInWords recognises a mirror in the status of a release before 0.1.0, whose reasons have no codes.
func saysMirrorInWords(p admin.Peer) bool { return strings.HasPrefix(p.Barred, "it is a mirror") }
