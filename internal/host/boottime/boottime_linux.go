package boottime

import (
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

func now() time.Duration {
	var ts unix.Timespec
	// This cannot fail, because all supported kernels (2.6.39 or later) have this clock.
	// It cannot block either, so it can bypass the scheduler.
	_, _, _ = unix.RawSyscall(unix.SYS_CLOCK_GETTIME, unix.CLOCK_BOOTTIME, uintptr(unsafe.Pointer(&ts)), 0)
	return time.Duration(ts.Nano())
}
