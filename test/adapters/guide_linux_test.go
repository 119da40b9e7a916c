package adapters

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"
)

// goFiles returns the whole Go files that a guide shows, of which there must be n.
func goFiles(t *testing.T, guide string, n int) (files [][]byte) {
	t.Helper()
	page, err := os.ReadFile("../../docs/" + guide)
	if err != nil {
		t.Fatal(err)
	}
	for _, block := range regexp.MustCompile("(?s)```go\n( *package main\n.*?)```").FindAllSubmatch(page, -1) {
		files = append(files, block[1])
	}
	if len(files) != n {
		t.Fatalf("%s has %d whole Go files, want %d", guide, len(files), n)
	}
	return files
}

// TestGuidePrograms builds the programs of docs/hooks.md and docs/brokers.md together with their common handler. That
// for RabbitMQ has a test of its own, which also runs it.
func TestGuidePrograms(t *testing.T) {
	hooks, brokers := goFiles(t, "hooks.md", 4), goFiles(t, "brokers.md", 3)
	// Each program is built in a module that requires its imports.
	programs := []struct {
		name, module  string
		handler, main []byte
	}{
		{"HTTP", "../..", hooks[0], hooks[1]},
		{"Kafka", "../../profiler/franz", hooks[0], brokers[0]},
		{"NATS", "../../profiler/natshook", hooks[0], brokers[1]},
	}
	for _, program := range programs {
		t.Run(program.name, func(t *testing.T) {
			dir := t.TempDir()
			args := []string{"build", "-C", program.module, "-o", os.DevNull}
			for name, block := range map[string][]byte{"fulfil.go": program.handler, "main.go": program.main} {
				file := filepath.Join(dir, name)
				if err := os.WriteFile(file, block, 0o600); err != nil {
					t.Fatal(err)
				}
				args = append(args, file)
			}
			if out, err := exec.CommandContext(t.Context(), "go", args...).CombinedOutput(); err != nil {
				t.Fatalf("go build: %v\n%s", err, out)
			}
		})
	}
}
