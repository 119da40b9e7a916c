package setup

import (
	"cmp"
	"path/filepath"

	"github.com/interlok-ha/interlok-ha/internal/host/clone"
)

// RecordMachine records this machine beside its key, so that a clone of it does not start. It returns the paths of the
// files that it has changed. Files that may have been made here for another machine get no record.
func (m *Machine) RecordMachine() ([]string, error) {
	key := keyIn(filepath.Dir(m.File))
	if !m.isMember() && !exists(clone.RecordFile(key)) {
		return nil, nil
	}
	return record(key)
}

// HasKey reports whether the folder dir has a key. An empty dir means SystemDir.
func HasKey(dir string) bool { return exists(keyIn(dir)) }

// RenewRecord records this machine beside the key in dir, and returns the paths of the files that it has changed.
func RenewRecord(dir string) ([]string, error) { return record(keyIn(dir)) }

func keyIn(dir string) string { return filepath.Join(cmp.Or(dir, SystemDir), KeyFile) }

func record(key string) ([]string, error) {
	if changed, err := clone.Here().Record(key); !changed {
		return []string{}, err
	}
	return []string{clone.RecordFile(key)}, nil
}
