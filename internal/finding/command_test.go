package finding

import (
	"testing"

	"github.com/interlok-ha/interlok-ha/admin"
)

func TestOnlyTheMasterIsNamed(t *testing.T) {
	all := []admin.Finding{{Remedies: admin.ListOf([]admin.Remedy{{On: Master}, {On: "b"}})}}
	NameMaster(all, "m")
	if got := all[0].Remedies.Items(); got[0].On != "the master m" || got[1].On != "b" {
		t.Errorf("the remedies are %v, want them on the master m and on b", got)
	}
}
