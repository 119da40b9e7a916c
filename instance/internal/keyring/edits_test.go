package keyring

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
	"github.com/interlok-ha/interlok-ha/test/findings"
)

func TestEditedKeyFileIsFound(t *testing.T) {
	const (
		oldKey = "AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8="
		newKey = "AQECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8="
	)
	file := filepath.Join(t.TempDir(), "key")
	write := func(text string) {
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write(oldKey)
	sets := []string{"failover.key.file=" + file}
	s, err := config.Load(config.Source{Environ: []string{"HOME=/"}, Hostname: "box", Sets: sets})
	if err != nil {
		t.Fatal(err)
	}
	for text, want := range map[string]string{oldKey + "\n": "", newKey: "edited", "half a key": "invalid"} {
		write(text)
		var e Edits
		if e.readKeys(s, &findings.Packaged, s.Keys); string(e.Files) != want || (e.Keys == nil) != (want == "") {
			t.Errorf("with %q in the file: %+v, want %q", text, e, want)
		}
	}
}

func TestFindings(t *testing.T) {
	const settings = "/etc/interlok-ha/bootstrap.properties"
	const keys = "/etc/interlok-ha/cluster.key"
	findings.Record(t, "edits", []admin.Finding{
		settingsInvalid("a", settings).Finding(shell.Target{}),
		settingsEdited(&findings.Packaged, "a", settings, []string{"failover.delay"}).Finding(shell.Target{}),
		keysInvalid(&findings.Packaged, "a", keys).Finding(shell.Target{}),
		keysEdited(&findings.Packaged, "a", keys).Finding(shell.Target{}),
	})
}
