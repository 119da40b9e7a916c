package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestInitRefusesItsRestoreFlagInTheCommand(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	for name, content := range map[string]string{"backup": "ILHBACK", "dump": "the service's own data"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for line, refused := range map[string]bool{
		"-- orders --restore DIR/backup":           true,
		"-- orders --restore=DIR/backup --port 80": true,
		"--restore DIR/backup -- orders":           false,
		"-- orders --restore DIR/dump":             false,
		"-- orders --restore DIR/missing":          false,
		"-- orders --restore DIR":                  false,
		"-- orders --restore":                      false,
		"-- upload DIR/backup":                     false,
	} {
		cmd := new(app).initCmd()
		if err := cmd.ParseFlags(strings.Fields(strings.ReplaceAll(line, "DIR", dir))); err != nil {
			t.Fatal(err)
		}
		if err := cmd.ValidateArgs(cmd.Flags().Args()); (err != nil) != refused {
			t.Errorf("init %s: got %v, want a refusal: %v", line, err, refused)
		}
	}
}
