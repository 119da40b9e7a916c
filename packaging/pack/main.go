// Command pack builds a deb and an rpm from the configuration file in its argument, and puts them into the parent
// folder.
package main

import (
	"fmt"
	"log"
	"os"
	"path/filepath"

	"github.com/goreleaser/nfpm/v2"
	_ "github.com/goreleaser/nfpm/v2/deb"
	_ "github.com/goreleaser/nfpm/v2/rpm"
)

func main() {
	for _, kind := range []string{"deb", "rpm"} {
		if err := pack(os.Args[1], kind); err != nil {
			log.Fatalf("%s: %v", kind, err)
		}
	}
}

func pack(config, kind string) error {
	c, err := nfpm.ParseFile(config)
	if err != nil {
		return fmt.Errorf("read %s: %w", config, err)
	}

	info, err := c.Get(kind)
	if err != nil {
		return err
	}
	p, err := nfpm.Get(kind)
	if err != nil {
		return err
	}

	info = nfpm.WithDefaults(info)
	info.Target = filepath.Join("..", p.ConventionalFileName(info))
	f, err := os.Create(info.Target)
	if err != nil {
		return err
	}
	if err := p.Package(info, f); err != nil {
		return err
	}
	return f.Close()
}
