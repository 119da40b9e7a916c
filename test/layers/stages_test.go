package layers

import (
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func TestOnlyCodecsKnowTheStoredFormOfAStage(t *testing.T) {
	codecs := []string{
		"internal/message/ledger/stage.go", "internal/message/ledger/stage_stored.go", "internal/message/ledger/journal_bytes.go",
		"internal/message/ledger/memory/memory.go", "mirror/record.go",
	}
	inLedger := regexp.MustCompile(`\bState(New|InFlight|Done|Failed|Cancelled)\b|\.flags\b|encodeStage`)
	elsewhere := regexp.MustCompile(`\bledger\.State`)

	root := os.DirFS("../..")
	err := fs.WalkDir(root, ".", func(path string, _ fs.DirEntry, err error) error {
		isProduct := strings.HasSuffix(path, ".go") && !strings.HasSuffix(path, "_test.go")
		if err != nil || !isProduct || slices.Contains(codecs, path) {
			return err
		}

		forbidden := elsewhere
		if strings.HasPrefix(path, "internal/message/ledger/") {
			forbidden = inLedger
		}
		text, err := fs.ReadFile(root, path)
		if name := forbidden.Find(text); name != nil {
			t.Errorf("%s uses %s, want Record.Stage or moveTo", path, name)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}

func TestOpenHasOneWriter(t *testing.T) {
	allowed := []string{
		"internal/message/ledger/attempt_open.go",
		// These two decode a stored record.
		"internal/message/ledger/journal_bytes.go", "mirror/record.go",
		// The field Open of a checkpoint is another one.
		"internal/message/ledger/checkpoint.go",
	}
	assignment := regexp.MustCompile(`\.Open(, [\w.]+)* = `)

	root := os.DirFS("../..")
	for _, pattern := range []string{"internal/message/ledger/*.go", "internal/message/ledger/*/*.go", "mirror/*.go"} {
		paths, _ := fs.Glob(root, pattern) // the patterns are valid
		for _, path := range paths {
			if strings.HasSuffix(path, "_test.go") || slices.Contains(allowed, path) {
				continue
			}

			text, err := fs.ReadFile(root, path)
			if err != nil {
				t.Fatal(err)
			}
			if assignment.Match(text) {
				t.Errorf("%s assigns Open, want markAttempt", path)
			}
		}
	}
}
