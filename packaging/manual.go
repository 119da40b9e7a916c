//go:build manual

// The manual pages are generated from the program's subcommands. build.sh adds this file to package main as an overlay,
// so that cobra's generator does not become a dependency of the program.
package main

import (
	"log"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/cobra/doc"

	"github.com/interlok-ha/interlok-ha/internal/release"
)

func init() {
	dir := os.Getenv("MANUAL")
	if dir == "" {
		return
	}

	root := (&app{}).root()
	indent(root)
	written, err := time.Parse(time.DateOnly, os.Getenv("MANUAL_DATE"))
	if err == nil {
		err = doc.GenManTree(root, &doc.GenManHeader{
			Section: "1", Source: "interlok-ha " + release.Version, Manual: "interlok-ha", Date: &written,
		}, dir)
	}
	if err != nil {
		log.Fatal(err)
	}
	os.Exit(0)
}

// indent turns the indented lines of the help into code blocks of Markdown.
func indent(c *cobra.Command) {
	c.Long = strings.ReplaceAll(c.Long, "\n  ", "\n    ")
	for _, sub := range c.Commands() {
		indent(sub)
	}
}
