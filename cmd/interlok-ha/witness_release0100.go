package main

import (
	"github.com/interlok-ha/interlok-ha/internal/schemes"
	"github.com/interlok-ha/interlok-ha/internal/shell"
)

// aimLook aims the command in a result of witness.Look. Release 0.10.0 has fixed that this function returns only a
// sentence, and does not know the cluster.
func aimLook(found string, target shell.Target) string {
	if found == (shell.Target{}).Sprint(schemes.NoRegister) {
		return target.Sprint(schemes.NoRegister)
	}
	return found
}
