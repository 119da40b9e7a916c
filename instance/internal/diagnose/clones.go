package diagnose

import "github.com/interlok-ha/interlok-ha/admin"

// This file has the checks about state directories that are, or could be taken for, copies of another one.

// twins finds a clone that runs beside its original under another name. One of the two soon draws a new id, unless
// it is master.
func twins(f *Facts, l *findings) {
	for _, name := range f.View.Twins {
		l.add(true, admin.ProblemClone, name,
			"%s and this instance run on copies of one state directory: "+
				"stop the clone, remove all its state directories, and start it again", name)
	}
}

// UnnamedText says what a container risks that has its name from its host name, and what to do about it.
func UnnamedText(name string) string {
	return "containers that are made anew cannot be told from those on cloned disks, which could elect a second " +
		"master in a split; set failover.name = " + name + " for this container, and a name of its own for each other"
}

func adviseName(f *Facts, l *findings) {
	l.add(f.Unnamed, admin.AdviceNameUnset, "", "without failover.name, %s", UnnamedText(f.Settings.Name))
}
