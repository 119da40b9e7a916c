package instance

import (
	"bytes"
	"context"
	"fmt"
	"runtime/metrics"
	"sync/atomic"
	"time"

	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/instance/internal/async"
	"github.com/interlok-ha/interlok-ha/internal/host/smallfile"
	"github.com/interlok-ha/interlok-ha/internal/host/volume"
)

// machineHealth holds what the periodic tests of the disk and the memory have found; see watchMachine.
type machineHealth struct {
	diskFault  atomic.Pointer[string] // why the state directory cannot be written; nil if it can
	diskHangs  atomic.Bool            // whether a write to the state directory has not returned in time
	memoryFull atomic.Bool            // whether this machine has hardly any memory left

	hasNoVolume atomic.Bool // whether the state directory would vanish with its container
}

const (
	// machineTestInterval is the interval at which watchMachine tests the state directory and the free memory.
	machineTestInterval = 10 * time.Second
	// diskTestTimeout is how long a test write may take before the disk counts as faulty, and not just as slow.
	diskTestTimeout = 7 * time.Second
)

// watchMachine periodically tests whether the state directory can be written and whether this machine has
// free memory, until ctx ends.
func (n *Node) watchMachine(ctx context.Context) error {
	n.machine.hasNoVolume.Store(volume.IsMissing(volumeState(n.settings)))

	var writes async.Queue
	async.Poll(ctx, machineTestInterval, func() bool {
		info, _, _ := smallfile.Read("/proc/meminfo") // empty on systems other than Linux
		n.machine.memoryFull.Store(isMemoryFull(info))

		var fault *string
		wrote := writes.Post(func() {
			if err := n.store.Try(); err != nil {
				fault = new(err.Error())
			}
		})

		// Report a write that hangs at once, and then wait for its end before the next test.
		if !async.Within(wrote, diskTestTimeout) {
			n.machine.diskFault.Store(new(fmt.Sprintf("a write takes longer than %v", diskTestTimeout)))
			n.machine.diskHangs.Store(true)
			select {
			case <-wrote:
			case <-ctx.Done():
				return true
			}
		}

		n.machine.diskHangs.Store(false)
		n.machine.diskFault.Store(fault)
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

// ownMemory returns, in bytes, how much memory the Go runtime has reserved, how much of it was returned to
// the system, and how much the objects on the heap use.
func ownMemory() (total, released, objects uint64) {
	samples := []metrics.Sample{
		{Name: "/memory/classes/total:bytes"},
		{Name: "/memory/classes/heap/released:bytes"},
		{Name: "/memory/classes/heap/objects:bytes"},
	}
	metrics.Read(samples)
	return samples[0].Value.Uint64(), samples[1].Value.Uint64(), samples[2].Value.Uint64()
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
