package config

import (
	"cmp"
	"os"
)

// loadedValues records what [Load] has read, so that later edits of the file can be found.
type loadedValues struct {
	src    Source
	values map[string]string // by keySpec.Name
}

// snapshot returns the values that the loader has read. It returns nil if there is no file, or if the file cannot be
// read again, as with a pipe. It must be called before the defaults are filled in.
func (l *loader) snapshot() *loadedValues {
	if info, err := os.Stat(l.src.File); err != nil || !info.Mode().IsRegular() {
		return nil
	}

	s := &loadedValues{src: l.src, values: map[string]string{}}
	for _, k := range l.keys {
		s.values[k.Name] = l.valueOf(k)
	}
	return s
}

func (l *loader) valueOf(k keySpec) string {
	return cmp.Or(l.given[k.Name].value, k.Default)
}

// File returns the path of the regular file from which the settings were loaded, or "".
func (s *Settings) File() string {
	if s.loaded == nil {
		return ""
	}
	return s.loaded.src.File
}

// Edited is called by the instance, and programs do not need it. It reads [Settings.File] again, and returns the keys
// that now have another value. A key that the environment or --set overrides is not among them. It returns an error if
// [Load] would reject the edited file.
func (s *Settings) Edited() (keys []string, err error) {
	if s.loaded == nil {
		return nil, nil
	}

	l := newLoader(s.loaded.src)
	if err := l.read(); err != nil {
		return nil, err
	}
	if len(l.faults) > 0 {
		return nil, l.faults
	}

	for _, k := range l.keys {
		if l.valueOf(k) != s.loaded.values[k.Name] {
			keys = append(keys, k.Name)
		}
	}

	if len(keys) > 0 {
		if _, err := Load(s.loaded.src); err != nil {
			return nil, err
		}
	}
	return keys, nil
}
