package config

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/interlok-ha/interlok-ha/internal/host/smallfile"
)

// Interlok finds its files on Java's class path. In its guides, that path has the folder of the installation and its
// subfolder config. This file looks in the same two places.

const (
	configFolder = "config"
	ehcacheName  = "ehcache.xml"
)

// findBootstrap returns the path of the bootstrap file. The guides start Interlok with the argument
// bootstrap.properties, although that file is in the folder config.
func findBootstrap(name string) string {
	inFolder := filepath.Join(configFolder, name)
	if _, err := os.Lstat(name); errors.Is(err, fs.ErrNotExist) && name == filepath.Base(name) && exists(inFolder) {
		return inFolder
	}
	return name
}

// warnOfUnreadEhcache warns of an ehcache.xml for failover in the other folder of the class path. The file is not
// applied, because its limits could evict stored entries, and it could change the addresses of the caches.
func (l *loader) warnOfUnreadEhcache() {
	dir := filepath.Dir(l.src.File)
	other := filepath.Join(dir, configFolder, ehcacheName)
	if full, err := filepath.Abs(dir); err == nil && filepath.Base(full) == configFolder {
		other = filepath.Join(dir, "..", ehcacheName)
	}

	if b, _, err := smallfile.Read(other); err == nil && bytes.Contains(b, []byte(failoverCache)) {
		full, _ := filepath.Abs(other)
		l.warnAt(other, "", "it is not read, because it is not beside the settings; to apply it, "+
			"with limits that may evict stored entries, write %s=%s", cacheConfig, filepath.ToSlash(full))
	}
}
