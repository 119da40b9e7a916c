package diagnose

import (
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/admin"
)

func TestFailedReloadIsAdvice(t *testing.T) {
	keys, certificate := well(), well()
	keys.NotReloaded, certificate.CertificateFailed = []string{"/etc/key"}, true
	for of, f := range map[string]*Facts{"": keys, "certificate": certificate} {
		want := admin.Finding{Code: admin.AdviceReloadFailed, Of: of}
		if st := f.Status(); !hasKey(st.Advice, want) || len(st.Problems) > 0 {
			t.Errorf("%q: the advice is %v, and the problems are %v", of, st.Advice, st.Problems)
		}
		if hasKey(well().Status().Advice, want) {
			t.Errorf("%q: advice without a failure", of)
		}
	}
}

func TestUnreadFileIsAdvice(t *testing.T) {
	for _, checks := range []*Checks{ElectionChecks, PositionChecks} {
		f := well()
		f.Protocol.Checks = checks
		f.UnreadFiles = []string{"/etc/a.properties"}

		got := textOfCode(f.Status().Advice, admin.AdviceSettingsUnread)
		if want := "interlok-ha run /etc/a.properties"; !strings.Contains(got, want) {
			t.Errorf("the advice is %q, want it to contain %q", got, want)
		}
	}
}
