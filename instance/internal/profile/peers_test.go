package profile

import (
	"slices"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/admin"
)

func ofMaster(answers ...[]byte) (admin.Profile, error) {
	c := make(chan []byte, len(answers))
	for _, a := range answers {
		c <- a
	}
	close(c)
	return OfMaster(admin.Master{Name: "a", ID: "1"}, c)
}

func TestOnlyTheAnswerOfTheMasterCounts(t *testing.T) {
	master := []byte(`{"id":"1","instance":"a"}`)
	deposed := AddTo([]byte(`{"id":"2","instance":"b"}`), admin.Profile{Instance: "b"})
	if p, err := ofMaster(deposed, AddTo(master, admin.Profile{Instance: "a"})); err != nil || p.Instance != "a" {
		t.Errorf("the profile is %+v, %v", p, err)
	}
	for want, answer := range map[string][]byte{"0.4.0": master, "has not sent": []byte("{")} {
		if _, err := ofMaster(deposed, answer); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("the error is %v, want %q", err, want)
		}
	}
}

func TestRowsThatDoNotFitAreCounted(t *testing.T) {
	long := strings.Repeat("<", 1024)
	rows := slices.Repeat([]admin.ProfileRow{{Workflow: long, Step: long}}, maxRows)
	answer := AddTo([]byte(`{"id":"1"}`), admin.Profile{Steps: rows})
	p, err := ofMaster(answer)
	if len(answer) > 1<<20 || err != nil || len(p.Steps) == 0 || len(p.Steps)+p.Omitted != maxRows {
		t.Errorf("%d bytes have %d rows, and omit %d: %v", len(answer), len(p.Steps), p.Omitted, err)
	}
}
