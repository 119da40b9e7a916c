package config

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestEdited(t *testing.T) {
	const first = "failover.retries = 6\n"
	file := filepath.Join(t.TempDir(), "bootstrap.properties")
	save := func(text string) {
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	save(first)
	s, err := Load(Source{File: file, Hostname: "a", Root: true, Sets: []string{"failover.port=3000"}})
	if err != nil {
		t.Fatal(err)
	}
	for text, want := range map[string]string{
		"# a comment\nfailover.retries=6": "",
		first + "failover.delay = 1000":   "", // the default
		first + "failover.port = 4000":    "", // overridden
		first + "failover.name = b":       "failover.name",
		"failover.health.command = true":  "failover.retries failover.health.command",
		"failover.key.file = missing":     "error",
		"failover.retries = many":         "error",
	} {
		save(text)
		keys, err := s.Edited()
		if err != nil {
			keys = []string{"error"}
		}
		if got := strings.Join(keys, " "); got != want {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}
