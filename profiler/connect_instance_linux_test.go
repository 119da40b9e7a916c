package profiler_test

import (
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/test/system"
)

// underUnit gives the test the environment of a unit that has one credential.
func underUnit(t *testing.T, name, text string) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o400); err != nil {
		t.Fatal(err)
	}
	t.Setenv("CREDENTIALS_DIRECTORY", dir)
	t.Setenv("INTERLOK_HA_SOCKET", "")
}

// socketThatAnswers returns the path of a socket that answers each request with the given status.
func socketThatAnswers(t *testing.T, status int) string {
	path := filepath.Join(system.SocketDir(t), "a b=c")
	listener, err := net.Listen("unix", path)
	if err != nil {
		t.Fatal(err)
	}

	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(status)
	})}
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(func() { server.Close() })
	return path
}

func TestConnectUnderAUnitFails(t *testing.T) {
	const variable = "INTERLOK_HA_SOCKET="
	forbidden := variable + socketThatAnswers(t, http.StatusForbidden)
	busy := socketThatAnswers(t, http.StatusTooManyRequests)

	for _, tt := range []struct{ name, credential, text, environment, want string }{
		{"the unit is not managed", "password", "secret", "", "no instance has started"},
		{"the credential is empty", "interlok-ha", "", "", "names no socket"},
		{"the user is refused", "interlok-ha", forbidden, "", "User="},
		{"the instance is busy", "interlok-ha", variable + busy, "", "refused the stream"},
		{"the environment has priority", "interlok-ha", forbidden, busy, "refused the stream"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			underUnit(t, tt.credential, tt.text)
			t.Setenv("INTERLOK_HA_SOCKET", tt.environment)

			_, err := profiler.Connect(t.Context())
			got := fmt.Sprint(err)
			if !strings.Contains(got, tt.want) {
				t.Errorf("the error is %q, want one with %q", got, tt.want)
			}
			if tt.want != "User=" && strings.Contains(got, "User=") {
				t.Errorf("the error is %q, want one that does not blame the user", got)
			}
		})
	}
}
