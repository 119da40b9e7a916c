package config

import (
	"runtime"
	"testing"
)

func TestSecretInOpenFile(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("Windows has no modes")
	}
	in(t, nil)
	src := source("failover.quorum=2", "failover.interface=lo")
	src.File = "b.properties"

	for line, isSecret := range map[string]bool{
		"failover.key=" + testKey:                           true,
		"failover.key=none;" + testKey:                      true,
		"failover.key=none":                                 false,
		"failover.witness=mysql://u:pw@h/db":                true,
		"failover.witness=etcd://u:pw@a:1,b:1/p":            true,
		"failover.witness=postgres://h/db?user=u&password=": false,
		"failover.witness=postgres://u@h/db?password=pw":    true,
		"failover.witness=postgres://u:p?w@h/db":            true,
		"failover.witness=postgres://u@h:5432/db":           false,
		"failover.witness=postgres://h:5432/db?user=u@x":    false,
	} {
		write(t, src.File, line, 0o640)
		if got := faultsOf(src, ""); got != nil {
			t.Errorf("with the mode 0640, %q has the faults %q, want none", line, got)
		}

		want := ""
		if isSecret {
			want = "all users can read b.properties (mode 0644); run chmod o-rwx b.properties"
		}
		write(t, src.File, line, 0o644)
		if got := faultsOf(src, ""); !match(got, want) {
			t.Errorf("with the mode 0644, %q has the faults %q, want %q", line, got, want)
		}
	}
}
