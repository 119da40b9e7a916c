package watch

import (
	"bytes"
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/instance/internal/async"
	"github.com/interlok-ha/interlok-ha/internal/host/smallfile"
	"github.com/interlok-ha/interlok-ha/internal/host/volume"
)

// machineHealth holds what the periodic tests of the disk and the memory have found; see WatchMachine.
type machineHealth struct {
	diskFault  atomic.Pointer[string] // why the state directory cannot be written; nil if it can
	diskHangs  atomic.Bool            // whether a write to the state directory has not returned in time
	memoryFull atomic.Bool            // whether this machine has hardly any memory left

	hasNoVolume atomic.Bool // whether the state directory would vanish with its container
}

const (
	// machineTestInterval is the interval at which WatchMachine tests the state directory and the free memory.
	machineTestInterval = 10 * time.Second
	// diskTestTimeout is how long a test write may take before the disk counts as faulty, and not just as slow.
	diskTestTimeout = 7 * time.Second
)

// WatchMachine periodically tests whether the state directory can be written and whether this machine has free memory,
// until ctx ends. tryWrite makes one write to that directory.
func (w *Watcher) WatchMachine(ctx context.Context, s *config.Settings, tryWrite func() error) error {
	w.machine.hasNoVolume.Store(volume.IsMissing(volumeState(s)))

	var writes async.Queue
	async.Poll(ctx, machineTestInterval, func() bool {
		info, _, _ := smallfile.Read("/proc/meminfo") // empty on systems other than Linux
		w.machine.memoryFull.Store(isMemoryFull(info))

		var fault *string
		wrote := writes.Post(func() {
			if err := tryWrite(); err != nil {
				fault = new(err.Error())
			}
		})

		// Report a write that hangs at once, and then wait for its end before the next test.
		if !async.Within(wrote, diskTestTimeout) {
			w.machine.diskFault.Store(new(fmt.Sprintf("a write takes longer than %v", diskTestTimeout)))
			w.machine.diskHangs.Store(true)
			select {
			case <-wrote:
			case <-ctx.Done():
				return true
			}
		}

		w.machine.diskHangs.Store(false)
		w.machine.diskFault.Store(fault)
		return false
	})
	return nil
}

// isMemoryFull reports whether less than 2% of memory and swap is free. info is the content of /proc/meminfo.
func isMemoryFull(info []byte) bool {
	kB := map[string]int{}
	for line := range bytes.Lines(info) {
		var name string
		var n int
		if _, err := fmt.Sscanf(string(line), "%s %d", &name, &n); err == nil {
			kB[name] = n
		}
	}
	return kB["MemAvailable:"]+kB["SwapFree:"] < (kB["MemTotal:"]+kB["SwapTotal:"])/50
}

// volumeState describes the state directory by the settings. Package doctor has the same function, because package
// volume may not import package config.
func volumeState(s *config.Settings) volume.State {
	return volume.State{
		Dir:       s.StateDir,
		IsDefault: s.Shown("failover.state.dir").Origin == "default",
		MustLast:  s.Commits() && s.Cache.Commit == config.CommitDisk,
		Interface: s.Network.Interface,
	}
}
