package weave

import (
	"context"
	_ "embed"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
)

// The go command passes the original files to its cover tool, whatever the overlay says. So a build with -cover runs
// that tool through the program coverexec. The tool sees the hooks only as comments, and package woven as an empty
// file, so a profile has exactly the statements of the user's source.

//go:embed coverexec/main.go
var coverexecSource []byte

// substitute says how one source file passes through the cover tool.
type substitute struct {
	Input   string   // the file that the tool reads instead
	Replace []string // pairs of old and new text in the tool's output
	Output  string   // if not empty, this file replaces the tool's output
}

// goFlags returns the flags in the environment of the go command.
func (l *loader) goFlags() (flags []string) {
	environ := l.cfg.Environ
	if environ == nil {
		environ = new(exec.Cmd).Environ()
	}
	for _, variable := range environ {
		if value, ok := strings.CutPrefix(variable, "GOFLAGS="); ok {
			flags = strings.Fields(value)
		}
	}
	return flags
}

// measuresCoverage reports whether the go command may measure coverage. `go test` accepts flags after the packages too.
func (l *loader) measuresCoverage() bool {
	return slices.ContainsFunc(slices.Concat(l.goFlags(), l.cfg.Args), func(arg string) bool {
		return strings.HasPrefix(arg, "-cover") || strings.HasPrefix(arg, "--cover")
	})
}

// substitute makes the cover tool read the given text in place of the named file. Without -cover it does nothing.
func (l *loader) substitute(name string, text []byte, s substitute) error {
	if l.substitutes == nil {
		return nil
	}
	dir, err := os.MkdirTemp(l.cfg.Temp, "cover")
	if err != nil {
		return err
	}

	s.Input = filepath.Join(dir, filepath.Base(name)) // a profile has the base name
	s.Replace = append(s.Replace, "//line "+s.Input+":", "//line "+name+":")
	l.substitutes[name] = s
	return os.WriteFile(s.Input, text, 0o600)
}

// toolexec builds coverexec, and returns the flag that makes the go command use it before the user's own -toolexec.
func (l *loader) toolexec(ctx context.Context) (string, error) {
	dir, err := filepath.Abs(l.cfg.Temp)
	if err != nil {
		return "", err
	}

	program := filepath.Join(dir, "coverexec.exe")
	plan := filepath.Join(dir, "cover.json")
	b, _ := json.Marshal(l.substitutes) // text can always be encoded
	if err := os.WriteFile(plan, b, 0o600); err != nil {
		return "", err
	}
	if err := os.WriteFile(filepath.Join(dir, "coverexec.go"), coverexecSource, 0o600); err != nil {
		return "", err
	}

	cmd := exec.CommandContext(ctx, l.cfg.Go, "build", "-o", program, filepath.Join(dir, "coverexec.go"))
	cmd.Dir = filepath.Join(l.cfg.Dir, l.cmd.dir)
	cmd.Env = l.cfg.Environ // the module there chooses the toolchain
	cmd.Env = append(cmd.Environ(), "GOFLAGS=-buildvcs=false", "GOOS="+runtime.GOOS, "GOARCH="+runtime.GOARCH)
	if out, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("%w: %s", err, out)
	}

	own := ""
	flags := append(l.goFlags(), l.cmd.flags...)
	for i, flag := range flags {
		if name, value, given := strings.Cut(strings.TrimLeft(flag, "-"), "="); name == "toolexec" && given {
			own = value
		} else if name == "toolexec" && i+1 < len(flags) {
			own = flags[i+1]
		}
	}
	return `-toolexec="` + program + `" "` + plan + `" ` + own, nil
}
