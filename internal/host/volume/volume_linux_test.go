package volume

import (
	"errors"
	"fmt"
	"os"
	"runtime"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/interlok-ha/interlok-ha/test/system"
)

// TestIsMissing builds the file systems of a container: an overlay as its root, and a volume at /data.
func TestIsMissing(t *testing.T) {
	system.Test(t)
	must := func(err error) {
		if err != nil {
			t.Error(err)
		}
	}
	dir, refusal := t.TempDir(), make(chan error, 1)
	t.Setenv("TMPDIR", "/scratch")
	go func() {
		defer close(refusal)
		runtime.LockOSThread() // the thread ends with the goroutine, and the mounts and the new root with it
		if err := unix.Unshare(unix.CLONE_NEWNS); err != nil {
			refusal <- err
			return
		}
		must(errors.Join(unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, ""), unix.Mount("", dir, "tmpfs", 0, "")))
		for name := range strings.FieldsSeq("up work root low/data low/scratch low/tmp low/proc/1") {
			must(os.MkdirAll(dir+"/"+name, 0o755))
		}
		options := fmt.Sprintf("lowerdir=%[1]s/low,upperdir=%[1]s/up,workdir=%[1]s/work", dir)
		if err := unix.Mount("", dir+"/root", "overlay", 0, options); err != nil {
			refusal <- err
			return
		}
		if err := errors.Join(unix.Mount("", dir+"/root/data", "tmpfs", 0, ""), unix.Chroot(dir+"/root")); err != nil {
			refusal <- err
			return
		}
		for _, tt := range []struct {
			first string
			state State
			want  bool
		}{
			{"python", State{Dir: "/var/lib/interlok-ha/shop/a", IsDefault: true, MustLast: true}, true},
			{"python", State{Dir: "/tmp/interlok-ha/shop/a", IsDefault: true, MustLast: true}, true},
			{"python", State{Dir: "/state", MustLast: true}, true},
			{"python", State{Dir: "/root/.interlok-ha/state", MustLast: true}, true},
			{"python", State{Dir: "/data/state", MustLast: true}, false},
			{"python", State{Dir: "/state"}, false},
			{"systemd", State{Dir: "/state", MustLast: true}, false},
			{"go", State{Dir: "/scratch/ha123/n1", MustLast: true}, false},
			{"go", State{Dir: "/tmp/demo/n1", MustLast: true}, false},
			{"bash", State{Dir: "/src/.interlok-ha/state", MustLast: true, Interface: "lo"}, false},
		} {
			must(os.WriteFile("/proc/1/comm", []byte(tt.first+"\n"), 0o644))
			if got := IsMissing(tt.state); got != tt.want {
				t.Errorf("IsMissing(%+v) under %s = %v, want %v", tt.state, tt.first, got, tt.want)
			}
		}
	}()
	if err := <-refusal; err != nil {
		t.Skip("this process may not mount: ", err)
	}
}
