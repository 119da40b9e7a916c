//go:build linux || darwin || freebsd || netbsd || openbsd || dragonfly

package screen

import (
	"os"
	"os/signal"
	"sync"

	"golang.org/x/sys/unix"
)

// HideInput keeps a terminal from showing what is typed, except for the ends of lines, until restore is called or
// Ctrl-C ends the process. It does nothing if f is no terminal.
func HideInput(f *os.File) (restore func()) {
	fd := int(f.Fd())
	before, err := unix.IoctlGetTermios(fd, getTermios)
	if err != nil {
		return func() {}
	}

	// Not every shell resets the terminal after a command that a signal has ended.
	interrupted := make(chan os.Signal, 1)
	signal.Notify(interrupted, unix.SIGINT)
	restore = sync.OnceFunc(func() {
		_ = unix.IoctlSetTermios(fd, setTermios, before) // This fails only if the terminal is gone.
		signal.Stop(interrupted)
		close(interrupted)
	})
	go func() {
		if _, ok := <-interrupted; ok {
			restore()
			_ = unix.Kill(os.Getpid(), unix.SIGINT)
		}
	}()

	hidden := *before
	hidden.Lflag = hidden.Lflag&^unix.ECHO | unix.ECHONL
	_ = unix.IoctlSetTermios(fd, setTermios, &hidden) // Reading reports a terminal that is gone.
	return restore
}
