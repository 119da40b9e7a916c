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
		"internal/ledger/stage.go", "internal/ledger/stage_stored.go", "internal/ledger/journal_bytes.go",
		"internal/ledger/memory/memory.go", "mirror/record.go",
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
		if strings.HasPrefix(path, "internal/ledger/") {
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
