package setup

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/test/system"
)

func TestHealthCheckThatNeedsRoot(t *testing.T) {
	system.Test(t)
	if os.Geteuid() != 0 {
		t.Skip("only root can run a check as another user")
	}
	signal := fmt.Sprintf("sh -c 'kill -0 %d 2>/dev/null'", os.Getpid())
	for _, tt := range []struct {
		check, capabilities string
		founding            bool
		want                string
	}{
		{signal, "", true, "passes for root, but fails for the user nobody"},
		{signal, "cap_kill", true, ""},
		{signal, "", false, ""},
		{"true", "", true, ""},
		{"false", "", true, ""},
		{"sh -c 'kill -0 $(cat /no/pid)'", "", true, "sends a signal"},
	} {
		site := Site{
			Settings: settingsWith(t, keyHealth, tt.check, keyUnit, "web.service"),
			Service:  map[string]string{"User": "nobody", "AmbientCapabilities": tt.capabilities},
			Founding: tt.founding,
		}
		got := site.healthNeedsRoot(t.Context())
		if (len(got) == 0) != (tt.want == "") || !strings.Contains(fmt.Sprint(got), tt.want) {
			t.Errorf("%+v: found %v", tt, got)
		}
	}
}
