package diagnose

import "github.com/interlok-ha/interlok-ha/internal/advice/shell"

// adviceUnkillable is the code of the advice about a process of the service that outlives SIGKILL.
const adviceUnkillable = "unkillable"

// adviseUnkillable reports a process of the service that survives SIGKILL, and so blocks the stop. The instance has to
// wait for that process, because the process could still write when the kernel wakes it.
func adviseUnkillable(f *Facts, l *findings) {
	l.report(f.Unkillable, adviceUnkillable, "", "A process of the service on %.64q cannot be killed.", f.here()).
		Explain("It waits inside the kernel. The usual cause is a hanging mount, whose file server does not answer.").
		Explain("Until that process has ended, the instance can neither hand over nor restart the service.").
		Remedy("Look for a network file system that the service uses, and restore the connection to its server.").
		Run(f.here(), shell.Program("findmnt --real")).
		Remedy("If the server stays away, abort the mount with umount --force, or restart the machine.").
		Risk("Writes that have not reached the server are lost.").
		Remedy("Mount sshfs with ServerAliveInterval=15, so that it gives up on a silent server by itself.")
}
