package adapters

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"
)

// TestGuidePrograms builds each program of docs/hooks.md together with the handler of that page.
func TestGuidePrograms(t *testing.T) {
	page, err := os.ReadFile("../../docs/hooks.md")
	if err != nil {
		t.Fatal(err)
	}
	// The programs are in the order of the page. Each is built in a module that requires its imports.
	programs := []struct{ name, module string }{
		{"HTTP", "../.."},
		{"Kafka", "../../profiler/franz"},
		{"NATS", "../../profiler/natshook"},
	}
	blocks := regexp.MustCompile("(?s)```go\n( *package main\n.*?)```").FindAllSubmatch(page, -1)
	if len(blocks) != 1+len(programs) {
		t.Fatalf("the page has %d whole Go files, want the handler and %d programs", len(blocks), len(programs))
	}
	for i, program := range programs {
		t.Run(program.name, func(t *testing.T) {
			dir := t.TempDir()
			args := []string{"build", "-C", program.module, "-o", os.DevNull}
			for name, block := range map[string][]byte{"fulfil.go": blocks[0][1], "main.go": blocks[1+i][1]} {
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
