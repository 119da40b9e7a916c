package profiler_test

import (
	"errors"
	"net/http"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/message/stream"
	"github.com/interlok-ha/interlok-ha/profiler"
)

func TestFailoverDoesNotOpenIfTheInstanceRefusesTheProgram(t *testing.T) {
	t.Setenv("INTERLOK_HA_SOCKET", socketThatAnswers(t, http.StatusConflict))
	if _, err := profiler.Open("failover", profiler.PluginConfig{}); !errors.As(err, new(stream.VersionError)) {
		t.Errorf("Open returns %v, want the refusal of the greeting", err)
	}
}
