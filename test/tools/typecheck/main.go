// Command typecheck tells what would not compile in the packages of DIR, tests
// included, for the system of GOOS. It reads sources only: to compile all that they
// import for another system takes minutes.
//
//	GOOS=windows typecheck DIR
package main

import (
	"fmt"
	"os"

	"golang.org/x/tools/go/packages"
)

func main() {
	// With NeedDeps the types of what is imported come from its source too. NeedTypesInfo would only cost time.
	mode := packages.NeedName | packages.NeedImports | packages.NeedDeps | packages.NeedTypes | packages.NeedTypesSizes
	list, err := packages.Load(&packages.Config{Dir: os.Args[1], Mode: mode, Tests: true, Env: append(os.Environ(), "CGO_ENABLED=0")}, "./...")
	if err != nil {
		fmt.Fprintln(os.Stderr, "typecheck:", err)
		os.Exit(1)
	}
	if packages.PrintErrors(list) > 0 {
		os.Exit(1)
	}
}
