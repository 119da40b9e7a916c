// Package statedir has the parts of a state directory that both `init` and an instance use: its id, the members, and
// the permit to found the cluster.
package statedir

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
)

// ClusterID returns an id for a cluster that has none yet. All machines with the same first key get the same one.
func ClusterID[Key ~[32]byte](cluster string, keys []Key) string {
	var first [32]byte
	if len(keys) > 0 {
		first = keys[0]
	}
	return fmt.Sprintf("%.6x", sha256.Sum256(append([]byte("interlok-ha cluster id\x00"+cluster), first[:]...)))
}

// Founder returns the path of the empty file by which init allows its machine to found the cluster. It is no setting,
// because it has to be lost together with the state.
func Founder(dir string) string { return filepath.Join(dir, "founder") }

// Labels returns the names of the symbolic links beside dir that lead to it.
func Labels(dir string) (names []string) {
	entries, _ := os.ReadDir(filepath.Dir(dir)) // without the parent there are no links
	for _, e := range entries {
		if to, _ := os.Readlink(filepath.Join(filepath.Dir(dir), e.Name())); to == filepath.Base(dir) {
			names = append(names, e.Name())
		}
	}
	return names
}

// Label makes name the only symbolic link beside dir that leads to it, so that operators, their scripts and `join` find
// the state under the instance's name. The instance needs no link, so Label ignores errors, and never replaces a
// directory.
func Label(dir, name string) {
	for _, old := range Labels(dir) {
		if old != name {
			_ = os.Remove(filepath.Join(filepath.Dir(dir), old))
		}
	}

	link := filepath.Join(filepath.Dir(dir), name)
	if to, err := os.Readlink(link); err == nil && to != filepath.Base(dir) && to == filepath.Base(to) {
		_ = os.Remove(link)
	}
	_ = os.Symlink(filepath.Base(dir), link)
}
