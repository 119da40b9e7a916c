package config

import (
	"io/fs"
	"regexp"
	"runtime"
	"slices"
	"strings"
)

// passwordInURL matches a URL that has a password, either behind its user or as an option.
var passwordInURL = regexp.MustCompile(`://[^/?:]*:[^/]+@|[?&]\w*password=[^&]`)

// isSecret reports whether a value of the setting with this name would admit a stranger who reads it.
func isSecret(name, value string) bool {
	switch name {
	case keySetting:
		isKey := func(word string) bool { return !strings.EqualFold(word, noKey) }
		return slices.ContainsFunc(splitList(value, keySeparators), isKey)
	case "failover.witness":
		return passwordInURL.MatchString(value)
	}
	return false
}

// secretInOpenFile returns a fault if all users can read the file of settings that has this value of k.
func secretInOpenFile(k *keySpec, value, file string, info fs.FileInfo) *Fault {
	mode := info.Mode().Perm()
	if runtime.GOOS == "windows" || mode&0o004 == 0 || !isSecret(k.Name, value) {
		return nil
	}

	instead := "run chmod o-rwx " + file + ", and see that the instance's user can still read it"
	return complain(instead+modeOfVolume(info), "it is a secret, and all users can read %s (mode %04o)", file, mode)
}
