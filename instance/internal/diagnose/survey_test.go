package diagnose

import (
	"reflect"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/admin"
)

// The snapshot for the status has no Survey, so a finding that needs one would never be shown.
func TestStatusNeedsNoSurvey(t *testing.T) {
	for _, tt := range problemCases {
		f := well()
		for _, change := range []func(*Facts){tt.base, tt.change} {
			if change != nil {
				change(f)
			}
		}
		f.WorkflowAdvice = []admin.Finding{{Code: "runs-wait", Text: "runs wait"}}
		surveyed := f.Status()
		f.Survey = Survey{}
		got := f.Status()
		if !reflect.DeepEqual(got, surveyed) {
			t.Errorf("%s: the status is %+v, but with a survey %+v", tt.name, got, surveyed)
		}
		if !hasKey(got.Advice, admin.Finding{Code: "runs-wait"}) {
			t.Errorf("%s: the advice is %v, want runs-wait", tt.name, got.Advice)
		}
	}
}
