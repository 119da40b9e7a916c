// Package schemes is the table of the URL schemes that failover.witness accepts: those of the project's drivers,
// whether or not the program imports them, and those that were passed to witness.Register. Messages and help texts
// that list the schemes are made from it.
package schemes

import (
	"fmt"
	"slices"
	"strings"
	"sync"
)

// A driver is a package below witness. A driver needs no row here to work. With a row, the help texts name it, and a
// program that lacks it is told what to import.
type driver struct {
	pkg      string
	database string
	schemes  []string
	address  string // what follows "://"
}

var drivers = []driver{
	{"postgres", "PostgreSQL", []string{"postgres", "postgresql"}, "USER@HOST/DATABASE"},
	{"mysql", "MySQL", []string{"mysql"}, "USER@HOST/DATABASE"},
	{"etcd", "etcd", []string{"etcd"}, "HOST:PORT,HOST:PORT/PREFIX"},
}

var (
	mu    sync.Mutex // guards added
	added []driver   // registered drivers that have no row in drivers
)

// Add makes a scheme known.
func Add(scheme string) {
	mu.Lock()
	defer mu.Unlock()
	if !has(drivers, scheme) && !has(added, scheme) {
		added = append(added, driver{database: scheme, schemes: []string{scheme}, address: "…"})
	}
}

// Known reports whether failover.witness accepts a scheme.
func Known(scheme string) bool { return has(all(), scheme) }

// URLs shows how the URL of each known database is written.
func URLs() string {
	return either(all(), func(d driver) string { return d.schemes[0] + "://" + d.address })
}

// Databases names the known databases.
func Databases() string { return either(all(), func(d driver) string { return d.database }) }

// ImportHint tells the author of a program without the driver what to do.
func ImportHint() string {
	const parent = "github.com/interlok-ha/interlok-ha/witness/"
	others := either(drivers[1:], func(d driver) string { return d.pkg })
	return fmt.Sprintf("add the line import _ %q to the program, or the same with %s", parent+drivers[0].pkg, others)
}

// Warnings names the options of a store's URL that its driver does not apply.
func Warnings(store any) (warnings []string) {
	if url, ok := store.(interface{ Ignored() []string }); ok {
		for _, name := range url.Ignored() {
			warnings = append(warnings, fmt.Sprintf("the option %q has no effect, except that it "+
				"can switch TLS on; replace it with tls, or with tls=preferred if TLS is optional", name))
		}
	}
	return warnings
}

func all() []driver {
	mu.Lock()
	defer mu.Unlock()
	return slices.Concat(drivers, added)
}

func has(list []driver, scheme string) bool {
	return slices.ContainsFunc(list, func(d driver) bool { return slices.Contains(d.schemes, scheme) })
}

// either lists two or more drivers in the form "a, b or c".
func either(list []driver, text func(driver) string) string {
	var texts []string
	for _, d := range list {
		texts = append(texts, text(d))
	}
	last := len(texts) - 1
	return strings.Join(texts[:last], ", ") + " or " + texts[last]
}
