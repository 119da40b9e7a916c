package systemd

import (
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"time"
)

func TestContainerClientIsAStray(t *testing.T) {
	var s strays
	s.recordAll(map[int]process{
		2: {pid: 2, parent: 1, cgroup: "/interlok_ha.slice/a.service", containerCall: "docker run"},
	}, nil, "interlok_ha.slice")
	if got := s.found["a.service"].problem("a.service"); !strings.Contains(got, "calls `docker run`") {
		t.Errorf("the problem is %q", got)
	}
}

func TestPIDFileOfAnEarlierProcess(t *testing.T) {
	if runtime.GOOS != "linux" || readProcess(os.Getpid()).pid == 0 {
		t.Skip("this needs Linux with cgroup 2")
	}
	file := filepath.Join(t.TempDir(), "pid")
	if err := os.WriteFile(file, []byte(strconv.Itoa(os.Getpid())+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if p := writerOf(file); p.pid != os.Getpid() {
		t.Errorf("the writer is %+v", p)
	}
	if err := os.Chtimes(file, time.Time{}, time.Now().Add(-24*time.Hour)); err != nil {
		t.Fatal(err)
	}
	if p := writerOf(file); p.pid != 0 {
		t.Errorf("%+v is younger than the file, and counts as its writer", p)
	}
}
