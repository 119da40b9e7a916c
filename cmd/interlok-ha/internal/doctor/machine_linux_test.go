package doctor

import (
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"slices"
	"testing"

	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/internal/admin"
)

func failed(cs Checks) (names []string) {
	for _, c := range cs {
		if c.Result == Failed {
			names = append(names, c.Name)
		}
	}
	return names
}

// Root can load these settings, but the service would not start with them.
func TestSecretsOfRoot(t *testing.T) {
	_, noUser := user.Lookup("nobody")
	_, noTool := exec.LookPath("setpriv")
	if os.Geteuid() != 0 || noUser != nil || noTool != nil {
		t.Skip("this needs root, the user nobody and setpriv")
	}
	file := filepath.Join(t.TempDir(), "secret")
	if err := os.WriteFile(file, []byte("AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8=\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	s, err := config.Load(config.Source{Hostname: "a", Root: true, Sets: []string{
		"failover.admin.listen=127.0.0.1:8710", "failover.admin.token.file=" + file,
	}})
	if err != nil {
		t.Fatal(err)
	}
	s.Admin.TLSCert, s.Admin.TLSKey = "/etc/passwd", file
	for account, want := range map[string][]string{"root": nil, "nobody": {"token", "certificate"}} {
		var cs Checks
		Machine{Settings: s, Service: map[string]string{"User": account}}.checkSecrets(t.Context(), &cs)
		if !slices.Equal(failed(cs), want) {
			t.Errorf("as %s: %+v, want failures of %v", account, cs, want)
		}
	}
}

func TestUnhealthySlave(t *testing.T) {
	s, err := config.Load(config.Source{Hostname: "a", Root: true})
	if err != nil {
		t.Fatal(err)
	}
	for code, want := range map[string][]string{"drained": nil, "health": {"health"}} {
		p := Machine{Settings: s, Status: &admin.Status{}}
		p.Status.Instance.Unready = admin.ListOf([]admin.Finding{{Code: code}})
		var cs Checks
		if p.checkInstance(&cs); !slices.Equal(failed(cs), want) {
			t.Errorf("%s: %+v, want failures of %v", code, cs, want)
		}
	}
}

// A routed address never answers either, so doctor must not fail for it.
func TestAddressThatNeverAnsweredIsAWarning(t *testing.T) {
	s, err := config.Load(config.Source{Hostname: "a", Root: true})
	if err != nil {
		t.Fatal(err)
	}
	advice := []admin.Finding{{Code: admin.AdviceRestartDue}, {Code: admin.AdviceAddressSilent, Text: "silent"}}
	var cs Checks
	Machine{Settings: s, Status: &admin.Status{Advice: advice}}.checkInstance(&cs)
	if !slices.Contains(cs, Check{Name: "address", Result: Warning, Text: "silent"}) {
		t.Errorf("the checks are %+v", cs)
	}
}
