package diagnose

import (
	"fmt"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/internal/shell"
)

// Release 0.2.0 does not record a graceful stop, so an upgraded instance gets this advice about its own last term.
func TestUnconfirmedAdviceFitsASingleInstance(t *testing.T) {
	var l findings
	adviseUnconfirmed(&Facts{CacheLoss: "some", Settings: &config.Settings{}}, &l)
	if got := fmt.Sprint(l.finish(shell.Target{})); !strings.Contains(got, "if that was another instance") {
		t.Errorf("the advice is %s", got)
	}
}
