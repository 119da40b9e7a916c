package profile

import (
	"encoding/json"
	"slices"

	"github.com/interlok-ha/interlok-ha/admin"
	"github.com/interlok-ha/interlok-ha/instance/internal/apierror"
)

// A master adds its profile to the history that its peers request, because that needs no key. Releases up to 0.4.0
// ignore the field.

// maxAnswer is the limit of cache.Config.Answer in bytes, less a reserve for the profile's other fields.
const maxAnswer = 1<<20 - 4<<10

// AddTo adds the profile to a JSON object that is not empty. It leaves out the last rows if they do not fit.
func AddTo(object []byte, p admin.Profile) []byte {
	room := maxAnswer - len(object)
	for i, r := range p.Steps {
		text, _ := json.Marshal(r) // text and finite numbers can always be encoded
		if room -= len(text) + len(","); room < 0 {
			p.Steps, p.Omitted = p.Steps[:i], len(p.Steps)-i
			break
		}
	}
	text, _ := json.Marshal(p)
	return slices.Concat(object[:len(object)-1], []byte(`,"profile":`), text, []byte("}"))
}

// OfMaster returns the profile in the master's answer, which is one of those in the channel.
func OfMaster(master admin.Master, answers <-chan []byte) (admin.Profile, error) {
	for text := range answers {
		var a struct {
			ID, Instance string
			Profile      *admin.Profile
		}
		// With protocol 3.3 the master's id or name may differ from that in its history, so either one counts.
		if json.Unmarshal(text, &a) != nil || a.ID != master.ID && a.Instance != master.Name {
			continue
		}
		if a.Profile == nil {
			return admin.Profile{}, apierror.New(admin.KindRefused,
				"the master "+master.Name+" keeps no profile: it runs 0.4.0 or earlier, or has just stepped down",
				"look at its version with: interlok-ha status")
		}
		return *a.Profile, nil
	}
	return admin.Profile{}, apierror.New(admin.KindTimeout,
		"the master "+master.Name+" has not sent its profile", "try again, or run the command on "+master.Name)
}
