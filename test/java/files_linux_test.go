package java

import (
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestStopLosesNoFile(t *testing.T) {
	for _, tt := range []struct {
		which     string
		published int
		left      string
	}{
		{"graceful", 1, "2 3"},
		{"forced", 0, "1 2 3"},
		{"bad", 0, "2 3"}, // a message that fails by itself stays with the error handler
	} {
		t.Run(tt.which, func(t *testing.T) {
			dir := t.TempDir()
			in := filepath.Join(dir, "in")
			touch := func(path string) {
				if err := os.WriteFile(path, nil, 0o600); err != nil {
					t.Error(err)
				}
			}
			if err := os.Mkdir(in, 0o700); err != nil {
				t.Fatal(err)
			}
			for _, name := range []string{"1", "2", "3"} {
				touch(filepath.Join(in, name))
			}
			cmd := mockInstance(t, dir, tt.which, func(_ *http.Request, body string) (int, string) {
				if strings.Contains(body, `"stopping"`) {
					touch(filepath.Join(dir, "stopping"))
				}
				return http.StatusOK, `{"fence":{"forMs":60000}}`
			})
			cmd.Args[slices.Index(cmd.Args, "Limits")] = "FileStop"
			t.Parallel()
			out, err := cmd.CombinedOutput()
			files, _ := filepath.Glob(filepath.Join(in, "*"))
			left := strings.ReplaceAll(strings.Join(files, " "), in+"/", "")
			published := count(journal(t, dir), "published")
			if err != nil || published != tt.published || left != tt.left {
				t.Errorf("%d files are published, and %q are left: %v\n%s", published, left, err, out)
			}
		})
	}
}
