package config

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/interlok-ha/interlok-ha/internal/smallfile"
)

// Interlok finds its files on Java's class path, which in its guides has the folder of the installation and the folder
// config in it. This file looks in the same two places.

const configFolder = "config"

// findBootstrap returns the path of the bootstrap file. The guides start Interlok with the argument
// bootstrap.properties, although that file is in the folder config.
func findBootstrap(name string) string {
	inFolder := filepath.Join(configFolder, name)
	if _, err := os.Lstat(name); errors.Is(err, fs.ErrNotExist) && name == filepath.Base(name) && exists(inFolder) {
		return inFolder
	}
	return name
}

// findCompanion returns the path at which to read a file that accompanies the bootstrap file. One beside it comes
// first. One in the other folder of the class path may belong to another program, so it has to contain mark.
func findCompanion(bootstrap, name, mark string) string {
	dir := filepath.Dir(bootstrap)
	beside, other := filepath.Join(dir, name), filepath.Join(dir, configFolder, name)
	if full, err := filepath.Abs(dir); err == nil && filepath.Base(full) == configFolder {
		other = filepath.Join(dir, "..", name)
	}
	if exists(beside) || !exists(other) {
		return beside
	}
	if b, _, err := smallfile.Read(other); err == nil && bytes.Contains(b, []byte(mark)) {
		return other
	}
	return beside
}
