package ha

import "strings"

// nameFieldIn returns a warning that names the field of Config in place of the flag --set, which a program does not
// have. Release 0.10.0 has fixed the warnings as exported strings of package config, so their text has to be edited.
func nameFieldIn(warning string, cfg *Config) string {
	for _, f := range cfg.fields() {
		warning = strings.Replace(warning, "--set: "+f.key+":", f.name+":", 1)
	}
	return strings.Replace(warning, "--set:", "Config.Set:", 1)
}
