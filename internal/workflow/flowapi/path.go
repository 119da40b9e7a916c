package flowapi

import (
	"cmp"
	"errors"
	"strings"

	"github.com/interlok-ha/interlok-ha/internal/admin"
)

// PathOf returns the branch in which a step is called, or "" for the function itself. The step "ship#2.7.1" is the
// first call of ship in the branch "2.7.". That is the seventh branch of the function's second scope, where a scope is
// one call of Map or All.
func PathOf(slot string) string {
	number := slot[strings.LastIndexByte(slot, '#')+1:]
	return number[:strings.LastIndexByte(number, '.')+1]
}

// Parallel reports whether two steps are in different branches of one scope, so that neither follows from the other.
func Parallel(slot, other string) bool {
	a := strings.Split(PathOf(slot), ".")
	b := strings.Split(PathOf(other), ".")
	for i := range min(len(a), len(b)) {
		if a[i] != b[i] {
			return i%2 == 1 // the parts of a path alternate between scope and branch
		}
	}
	return false
}

// Check returns an error if the run, the name or the key is not valid.
func (s Signal) Check() error {
	run := Run{Workflow: s.Workflow, ID: s.ID, Form: s.Form}
	return cmp.Or(run.Check(), CheckSignalName(s.Name), admin.CheckText("the signal's key", s.Key, MaxID))
}

// CheckSignalName returns an error if a signal cannot have this name.
func CheckSignalName(name string) error {
	if strings.Contains(name, "#") { // such names announce the end of a child
		return errors.New("the name of a signal must not contain #")
	}
	return admin.CheckText("the signal's name", name, maxName)
}
