package statedir

import (
	"errors"
	"os"
	"path/filepath"
)

// Unlink removes what [Label] and [Reserve] have written for dir.
func Unlink(dir string) (err error) {
	for _, name := range Labels(dir) {
		err = errors.Join(err, os.Remove(filepath.Join(filepath.Dir(dir), name)))
	}
	if name, _ := Reserved(dir); name != "" {
		err = errors.Join(err, os.Remove(reservation(dir)))
	}
	return err
}
