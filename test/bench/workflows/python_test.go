//go:build linux

package workflows

import (
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
)

const dbosForPython = "3.9.0"

// installDBOS returns an interpreter that has DBOS. Its environment stays in the user's cache directory.
func installDBOS(t *testing.T) (python string) {
	dir, err := os.UserCacheDir()
	if err != nil {
		t.Fatal(err)
	}
	dir = filepath.Join(dir, "interlok-ha", "dbos-"+dbosForPython)
	python = filepath.Join(dir, "bin", "python")
	if exec.Command(python, "-c", "import dbos").Run() == nil {
		return python
	}
	for _, cmd := range []*exec.Cmd{
		exec.Command("python3", "-m", "venv", dir),
		exec.Command(python, "-m", "pip", "install", "dbos=="+dbosForPython),
	} {
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%v: %v\n%s", cmd, err, out)
		}
	}
	return python
}

// startOursInPython starts a program beside the master.
func startOursInPython(t *testing.T, python string, c cluster) *contestant {
	cmd := exec.Command(python, "-B", "testdata/contestant.py")
	p := spawn(t, cmd, "PYTHONPATH=../../../clients/python/src", "INTERLOK_HA_SOCKET="+c.master(t).socket)
	return &contestant{name: "interlok-ha", turn: func(l load) result {
		c.master(t) // waits for the slaves
		return p.turn(l)
	}}
}

// startDBOSInPython starts a program with a PostgreSQL server of its own.
func startDBOSInPython(t *testing.T, python string) *contestant {
	url := strings.Replace(startPostgres(t), "postgres:", "postgresql:", 1)
	cmd := exec.Command(python, "testdata/contestant.py", url, strconv.Itoa(*connections))
	return &contestant{name: "DBOS", turn: spawn(t, cmd).turn}
}
