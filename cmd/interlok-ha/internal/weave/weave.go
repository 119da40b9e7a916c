package weave

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"go/ast"
	"go/token"
	"go/types"
	"maps"
	"os"
	"path/filepath"
	"slices"
)

// Config contains the arguments of Weave.
type Config struct {
	Args    []string // arguments of the go command, such as build -o x ./cmd/x
	Dir     string   // working directory of the go command; empty: the present one
	Temp    string   // folder, which must exist, for the changed source files; the go command reads them there
	Environ []string // environment of the go command
	Go      string   // path or name of the go command; empty: go
	// Fence has the effect of the word fence on each producer.
	Fence bool
}

// Result says how to build the changed program, and which functions report steps in it.
type Result struct {
	Args     []string // arguments with which the go command builds the changed program
	Points   []*Point
	Warnings []Warning
}

// Weave instruments a program so that its steps report their start and end. It writes changed copies of the
// source files, and returns the arguments that make the go command build these instead of the originals.
//
// It returns an error if the arguments are wrong, `go list` fails, a workflow or producer cannot be protected, or the
// program lacks package profiler. It ignores errors in the program itself, because the go command reports them.
func Weave(ctx context.Context, cfg Config) (*Result, error) {
	cfg.Go = cmp.Or(cfg.Go, "go")
	cmd, err := parse(cfg.Args)
	if err != nil {
		return nil, err
	}

	l := &loader{cfg: cfg, cmd: cmd, fset: token.NewFileSet(), info: &types.Info{Defs: map[*ast.Ident]types.Object{}}}
	if l.replace, err = readOverlay(cfg, cmd); err != nil {
		return nil, err
	}

	pkgs, err := l.load(ctx)
	if err != nil {
		return nil, err
	}

	points, warnings, err := l.find(pkgs)
	if err != nil {
		return nil, err
	}

	overlay := maps.Clone(l.replace)
	if len(points) > 0 && l.measuresCoverage() {
		l.substitutes = map[string]substitute{}
	}
	if len(points) > 0 {
		if err := l.checkLibrary(ctx); err != nil {
			return nil, err
		}
		if err := l.writeSources(ctx, pkgs, points, overlay); err != nil {
			return nil, fmt.Errorf("cannot write the changed source files: %w", err)
		}
	}

	if l.substitutes != nil {
		flag, err := l.toolexec(ctx)
		if err != nil {
			return nil, fmt.Errorf("cannot build the helper for -cover: %w", err)
		}
		cmd.before = append(cmd.before, flag)
	}

	b, _ := json.Marshal(map[string]any{"Replace": overlay}) // text can always be encoded
	name := filepath.Join(cfg.Temp, "overlay.json")
	if err := os.WriteFile(name, b, 0o600); err != nil {
		return nil, err
	}
	return &Result{Args: cmd.argsWithOverlay(name), Points: points, Warnings: warnings}, nil
}

// readOverlay reads the file that the user passed with -overlay, if any. It returns a map from the absolute
// path of each replaced file to its replacement.
func readOverlay(cfg Config, cmd command) (map[string]string, error) {
	m := map[string]string{}
	if cmd.overlay == "" {
		return m, nil
	}

	b, err := os.ReadFile(cmd.resolvePath(cfg.Dir, cmd.overlay))
	if err != nil {
		return nil, fmt.Errorf("cannot read the -overlay file: %w", err)
	}

	var o struct{ Replace map[string]string }
	if err := json.Unmarshal(b, &o); err != nil {
		return nil, fmt.Errorf("cannot parse the -overlay file %s: %w", cmd.overlay, err)
	}

	for name, replacement := range o.Replace {
		if replacement != "" {
			replacement = cmd.resolvePath(cfg.Dir, replacement)
		}
		abs, err := filepath.Abs(cmd.resolvePath(cfg.Dir, name))
		if err != nil {
			return nil, err
		}
		m[abs] = replacement
	}
	return m, nil
}

// writeSources writes the changed source files and package woven, and adds them to overlay.
func (l *loader) writeSources(ctx context.Context, pkgs []*source, points []*Point, overlay map[string]string) error {
	wovenPath, err := l.addWoven(ctx, pkgs, overlay)
	if err != nil {
		return err
	}

	n := 0
	for _, s := range pkgs {
		for _, f := range s.files {
			here := slices.DeleteFunc(slices.Clone(points), func(p *Point) bool { return p.file != f })
			if len(here) == 0 {
				continue
			}

			n++
			replacement := filepath.Join(l.cfg.Temp, fmt.Sprintf("%d_%s", n, filepath.Base(f.name)))
			if err := os.WriteFile(replacement, rewrite(l.fset, f, wovenPath, here), 0o600); err != nil {
				return err
			}
			overlay[f.name] = replacement

			text, replace := rewriteForCover(l.fset, f, wovenPath, here)
			if err := l.substitute(f.name, text, substitute{Replace: replace}); err != nil {
				return err
			}
		}
	}
	return nil
}
