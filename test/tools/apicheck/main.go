// Command apicheck tells what a program that imports the packages of OLD, the
// directory of a module, would miss in those of NEW: a line each.
//
//	apicheck OLD NEW
package main

import (
	"fmt"
	"os"
	"strings"

	"golang.org/x/exp/apidiff"
	"golang.org/x/tools/go/packages"
)

func main() {
	if err := check(os.Args[1], os.Args[2]); err != nil {
		fmt.Fprintln(os.Stderr, "apicheck:", err)
		os.Exit(1)
	}
}

func check(old, current string) error {
	was, err := load(old)
	if err != nil {
		return err
	}
	is, err := load(current)
	if err != nil {
		return err
	}
	for name, p := range was {
		fmt.Println("package", name)
		if is[name] == nil {
			fmt.Printf("package %s: removed\n", name)
			continue
		}
		for _, c := range apidiff.Changes(p.Types, is[name].Types).Changes {
			if !c.Compatible {
				fmt.Printf("package %s: %s\n", name, c.Message)
			}
		}
	}
	return nil
}

// load reads the packages of a module that can be imported, by their names.
func load(dir string) (map[string]*packages.Package, error) {
	// With -trimpath the build cache serves a release in whichever folder it was unpacked.
	list, err := packages.Load(&packages.Config{Dir: dir, Mode: packages.LoadTypes, BuildFlags: []string{"-trimpath"}}, "./...")
	if err != nil {
		return nil, err
	}
	found := map[string]*packages.Package{}
	for _, p := range list {
		if len(p.Errors) > 0 {
			return nil, fmt.Errorf("%s: %v", dir, p.Errors)
		}
		if p.Name != "main" && !strings.Contains(p.PkgPath+"/", "/internal/") {
			found[p.PkgPath] = p
		}
	}
	return found, nil
}
