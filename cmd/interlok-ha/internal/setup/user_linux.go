package setup

import (
	"cmp"
	"os"
	"os/user"
	"runtime"
	"strconv"

	"golang.org/x/sys/unix"
)

// AsUserOf calls f with the file permissions of a systemd service's user and groups. service has the properties of that
// service. If it is nil, f runs with the permissions of this process. If this process cannot act as that user, f is not
// called. f must not start goroutines, because the user is changed for one thread only.
func AsUserOf(service map[string]string, f func()) {
	account, err := user.Lookup(cmp.Or(service["User"], "root"))
	if service == nil || (err == nil && account.Uid == strconv.Itoa(os.Geteuid())) {
		f()
		return
	}
	if err != nil {
		return
	}

	uid, err := strconv.Atoi(account.Uid)
	gid, gidErr := strconv.Atoi(account.Gid)
	if err != nil || gidErr != nil {
		return
	}

	var groups []int
	for _, id := range groupsOf(account, service) {
		if n, err := strconv.Atoi(id); err == nil {
			groups = append(groups, n)
		}
	}

	done := make(chan struct{})
	go func() {
		defer close(done)
		runtime.LockOSThread() // The thread is never unlocked, so no other goroutine gets these credentials.
		if unix.Setgroups(groups) == nil && unix.Setfsgid(gid) == nil && setThreadUser(uid) {
			defer setThreadUser(0)
			f()
		}
	}()
	<-done
}

// setThreadUser sets the effective user of the calling thread, and reports whether that has succeeded. The function
// unix.Setresuid would change all threads.
func setThreadUser(uid int) bool {
	const unchanged = ^uintptr(0)
	_, _, errno := unix.RawSyscall(unix.SYS_SETRESUID, unchanged, uintptr(uid), unchanged)
	return errno == 0 && os.Geteuid() == uid
}
