package diagnose

import (
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/admin"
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
