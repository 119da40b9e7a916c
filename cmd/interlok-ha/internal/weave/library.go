package weave

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"go/constant"
	"go/types"
	"os"
	"path"
	"path/filepath"
	"slices"

	"github.com/interlok-ha/interlok-ha/internal/release"
)

// This file gives the inserted code what it calls: package profiler, which the program has to require, and package
// woven, which the overlay adds.

const (
	modulePath   = "github.com/interlok-ha/interlok-ha"
	profilerPath = modulePath + "/profiler"
	releasePath  = modulePath + "/internal/release"
	// wovenDir is the folder of package woven within the program's module. It is under testdata, so that patterns such
	// as ./... skip it.
	wovenDir = "testdata/interlok-ha/woven"
)

// errNoLibrary expects the clone of interlok-ha in the folder that the manual uses. It does not advise go get, whose
// requirement the next go mod tidy would remove.
var errNoLibrary = errors.New(`a woven program needs package profiler. Add this line to one of its files:
  import _ "` + profilerPath + `"
Then run this in its module, with the path of your clone of interlok-ha:
  go mod edit -replace ` + modulePath + `="$HOME/interlok-ha"
  go mod tidy`)

//go:embed woven/woven.go
var wovenSource []byte

// checkLibrary returns an error unless the program can import package profiler of this release or a later one. An
// earlier package may compile as well, and yet not protect a producer.
func (l *loader) checkLibrary(ctx context.Context) error {
	all, err := l.goList(ctx, "-deps", "-json=ImportPath,Dir,GoFiles,Error", "--", profilerPath)
	if err != nil {
		return err
	}

	var level int64
	for _, p := range all {
		if p.ImportPath == profilerPath && p.Error != nil {
			return errNoLibrary
		}
		if p.ImportPath == releasePath {
			level = l.levelOf(p)
		}
	}

	if level < release.Level {
		return fmt.Errorf("the program requires an earlier release of %s than this command; "+
			"update the clone that its go.mod names, and run: go mod tidy", modulePath)
	}
	return nil
}

// levelOf returns the constant Level of the program's package release, or 0 if there is none.
func (l *loader) levelOf(p *listEntry) int64 {
	s := &source{listEntry: p}
	l.typeCheck(s, nil)

	c, ok := s.types.Scope().Lookup("Level").(*types.Const)
	if !ok {
		return 0
	}
	level, _ := constant.Int64Val(c.Val())
	return level
}

// addWoven adds package woven to overlay, and returns its import path.
func (l *loader) addWoven(ctx context.Context, pkgs []*source, overlay map[string]string) (string, error) {
	m, err := l.wovenModule(ctx, pkgs)
	if err != nil {
		return "", err
	}

	name := filepath.Join(m.Dir, filepath.FromSlash(wovenDir), "woven.go")
	replacement := filepath.Join(l.cfg.Temp, "woven.go")
	overlay[name] = replacement

	// The constraint sets the language of the file, because a module of a workspace may name an older one.
	text := append([]byte("//go:build go1.22\n\n"), wovenSource...)
	if err := os.WriteFile(replacement, text, 0o600); err != nil {
		return "", err
	}
	return path.Join(m.Path, wovenDir), l.substitute(name, []byte("package woven\n"), substitute{Output: replacement})
}

// wovenModule chooses the module that gets package woven. All modules of a workspace share that one package.
func (l *loader) wovenModule(ctx context.Context, pkgs []*source) (*module, error) {
	for _, s := range slices.Backward(pkgs) {
		if s.Module != nil && s.Module.Dir != "" {
			return s.Module, nil
		}
	}

	// The command line names files instead of packages, so go list reported no module. Use the module of the
	// working directory.
	all, err := l.goList(ctx, "-m", "-json=Path,Dir")
	if err == nil && len(all) > 0 {
		if m := all[0]; m.Path != "command-line-arguments" && m.Dir != "" {
			return &module{Path: m.Path, Dir: m.Dir}, nil
		}
	}
	return nil, errors.New("the program belongs to no module: weaving needs a go.mod")
}
