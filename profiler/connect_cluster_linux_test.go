package profiler

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/advice/shell/shelltest"
)

// A unit has the socket of its instance in a credential, and not in its environment.
func TestAnErrorInAUnitOfASecondClusterNamesThatCluster(t *testing.T) {
	shelltest.InstallFirst(t, "orders")
	credentials := t.TempDir()
	t.Setenv("CREDENTIALS_DIRECTORY", credentials)
	t.Setenv("INTERLOK_HA_SOCKET", "")

	variables := []byte("INTERLOK_HA_SOCKET=/run/interlok-ha/billing/a.sock\n")
	if err := os.WriteFile(filepath.Join(credentials, "interlok-ha"), variables, 0o600); err != nil {
		t.Fatal(err)
	}

	const want = "interlok-ha messages cancel --cluster billing ID"
	if err := inputChanged("there are fewer"); !strings.Contains(err.Error(), want) {
		t.Errorf("error = %q, want %q in it", err, want)
	}
}
