package profile

import (
	"slices"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/instance/internal/peerinfo"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/shell"
)

func ofMaster(answers ...peerinfo.Answer) (admin.Profile, error) {
	return OfMaster(admin.Master{Name: "a", ID: "1"}, slices.Values(answers), shell.Target{})
}

func TestOnlyTheAnswerOfTheMasterCounts(t *testing.T) {
	master := peerinfo.Answer{History: admin.History{ID: "1", Instance: "a"}, Profile: &admin.Profile{Instance: "a"}}
	deposed := peerinfo.Answer{History: admin.History{ID: "2", Instance: "b"}, Profile: &admin.Profile{Instance: "b"}}
	if p, err := ofMaster(deposed, master); err != nil || p.Instance != "a" {
		t.Errorf("the profile is %+v, %v", p, err)
	}

	answers := map[string]peerinfo.Answer{"stepped down": {History: master.History}, "has not sent": {}}
	for want, answer := range answers {
		if _, err := ofMaster(deposed, answer); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("the error is %v, want %q", err, want)
		}
	}
}
