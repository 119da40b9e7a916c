package profile

import (
	"iter"

	"github.com/interlok-ha/interlok-ha/instance/internal/peerinfo"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/apierror"
	"github.com/interlok-ha/interlok-ha/internal/shell"
)

// OfMaster returns the master's profile from the answers that the peers have sent to a request of package peerinfo.
// That request is used for the profile because it also works without a cluster key.
func OfMaster(master admin.Master, answers iter.Seq[peerinfo.Answer], target shell.Target) (admin.Profile, error) {
	for a := range answers {
		// With protocol 3.3 the master's id or name may differ from that in its history, so either one counts.
		if a.ID != master.ID && a.Instance != master.Name {
			continue
		}

		if a.Profile == nil {
			return admin.Profile{}, apierror.New(admin.KindRefused,
				"the master "+master.Name+" keeps no profile, because it has just stepped down",
				target.Sprintf("try again when %s shows a master", shell.Interlok("status")))
		}
		return *a.Profile, nil
	}

	return admin.Profile{}, apierror.New(admin.KindTimeout,
		"the master "+master.Name+" has not sent its profile", "try again, or run the command on "+master.Name)
}
