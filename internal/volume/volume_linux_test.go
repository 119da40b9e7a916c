package volume

import (
	"errors"
	"fmt"
	"os"
	"runtime"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/interlok-ha/interlok-ha/config"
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
		const disk = "quorum=2 key=none "
		for _, tt := range []struct {
			first, sets string
			want        bool
		}{
			{"python", disk, true},
			{"python", disk + "state.dir=/state", true},
			{"python", disk + "state.dir=/root/.interlok-ha/state", true},
			{"python", disk + "state.dir=/data/state", false},
			{"python", disk + "cache.commit=memory", false},
			{"python", "", false},
			{"systemd", disk, false},
			{"go", disk + "state.dir=/scratch/ha123/n1", false},
			{"go", disk + "state.dir=/tmp/demo/n1", false},
			{"bash", disk + "state.dir=/src/.interlok-ha/state interface=lo", false},
		} {
			must(os.WriteFile("/proc/1/comm", []byte(tt.first+"\n"), 0o644))
			source := config.Source{Hostname: "a", Root: true, Check: true, Sets: []string{"failover.cluster=shop"}}
			for set := range strings.FieldsSeq(tt.sets) {
				source.Sets = append(source.Sets, "failover."+set)
			}
			if s, err := config.Load(source); err != nil || IsMissing(s) != tt.want {
				t.Errorf("%+v: the opposite is found, or the error %v", tt, err)
			}
		}
	}()
	if err := <-refusal; err != nil {
		t.Skip("this process may not mount: ", err)
	}
}
