package flow

import (
	"log"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/flowapi"
)

func TestOnlyParallelSpawnsWithOneKeyAreLogged(t *testing.T) {
	var logged strings.Builder
	defer log.SetOutput(log.Writer())
	log.SetOutput(&logged)

	var races spawnRaces
	parent := &attempt{}
	races.begin(parent, flowapi.Run{OrderKey: "a"})()
	races.begin(&attempt{}, flowapi.Run{OrderKey: "a"})
	for _, key := range []string{"a", "b", "", ""} {
		races.begin(parent, flowapi.Run{OrderKey: key})
	}
	if logged.Len() > 0 {
		t.Errorf("without a race the log has %q, want nothing", &logged)
	}

	races.begin(parent, flowapi.Run{OrderKey: "a"})
	races.begin(parent, flowapi.Run{OrderKey: "b"})
	if got := strings.Count(logged.String(), "in any order"); got != 1 {
		t.Errorf("two races have caused %d warnings, want 1", got)
	}
}
