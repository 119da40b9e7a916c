package diagnose

import (
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/release"
)

// unsupportedPeers finds the peers whose release may not share a cluster with this one. Unlike another version, that
// is reported at once, because an instance that restarts beside such a peer exits.
func unsupportedPeers(f *Facts, l *findings) {
	for _, p := range f.View.Peers {
		l.report(p.Levels.IsTooOld(), admin.ProblemVersion, p.Name,
			"The peer %q runs a release before %s, which is too old for this cluster.", p.Name, release.OldestVersion).
			Explain("An instance that restarts beside it may exit.").
			Remedy("Stop the instance on %s, install the release of %s there, and start it again.", p.Name, f.here()).
			With(f.Install.Control(p.Name, "stop"))

		l.report(p.Levels.IsTooNew(), admin.ProblemVersion, p.Name,
			"The peer %q runs a release that is too new for %q.", p.Name, f.here()).
			Explain("An instance that restarts beside it may exit.").
			Remedy("Stop the instance on %s, install the release of %s there, and start it again.", f.here(), p.Name).
			With(f.Install.Control(f.here(), "stop"))
	}
}
