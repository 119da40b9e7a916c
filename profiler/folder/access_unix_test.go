//go:build unix

package folder

import (
	"fmt"
	"io/fs"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"
)

func TestPrivateFoldersInASharedOneAreLoggedOnce(t *testing.T) {
	for name, tt := range map[string]struct {
		dir, in, work fs.FileMode
		umask         int
		warning       string
	}{
		"not shared":     {0o755, 0o755, 0o700, 0o077, ""},
		"all shared":     {0o770, 0o770, 0o770, 0o007, ""},
		"private umask":  {0o770, 0o770, 0o770, 0o077, "new folders get the owner"},
		"only in shared": {0o755, 0o775, 0o770, 0o022, "755; run chgrp"},
		"private work":   {0o770, 0o700, 0o700, 0o007, "work has the owner"},
	} {
		t.Run(name, func(t *testing.T) {
			defer syscall.Umask(syscall.Umask(tt.umask))
			logged := logOf(t, func(r *rig) {
				r.must(os.Mkdir(r.path("work"), 0o777))
				for name, mode := range map[string]fs.FileMode{".": tt.dir, "in": tt.in, "work": tt.work} {
					r.must(os.Chmod(r.path(name), mode))
				}

				r.promote()
				r.pass(time.Minute)
				if entries, _ := os.ReadDir(r.options.Dir); len(entries) != 2 {
					r.Errorf("entries = %v, want only in and work", entries)
				}
			})

			if !hasText(logged, tt.warning) || strings.Count(logged, "\n") > 1 {
				t.Errorf("log = %q, want only %q", logged, tt.warning)
			}
		})
	}
}

func TestFolderOfAnotherGroupAdmitsOnlyIfItIsOpenToAll(t *testing.T) {
	for mode, want := range map[uint32]bool{0o775: false, 0o777: true} {
		if got := (rights{group: 1, mode: mode}).admits(2); got != want {
			t.Errorf("admits with the mode %o = %v, want %v", mode, got, want)
		}
	}
}

// The refusals are simulated, because the kernel refuses nothing if the tests run as root.
func TestRefusedAccessNamesOwnerModeAndRemedy(t *testing.T) {
	for refused, culprit := range map[string]string{"sync": "in/a", "mkdir": ".", "rename": "in"} {
		t.Run(refused, func(t *testing.T) {
			withRig(t, func(r *rig) {
				r.disk.intercept(func(op, path string, do func() error) error {
					switch {
					case op != refused:
						return do()
					case op == "rename":
						return &os.LinkError{Op: op, Old: r.path("in/a"), New: path, Err: syscall.EACCES}
					}
					return &fs.PathError{Op: op, Path: path, Err: syscall.EACCES}
				})
				r.upload("a", "content", 1)
				r.must(os.Chmod(r.path(culprit), 0o710))
				r.promote()

				r.pass(15 * time.Second)
				r.wantReport(fmt.Sprintf("%s has the owner %d,", r.path(culprit), os.Geteuid()))
				r.wantReport("the mode 0710")
				r.wantReport("UMask=0007")
			})
		})
	}
}

func TestUmaskDecidesTheModeOfAProducedFile(t *testing.T) {
	defer syscall.Umask(syscall.Umask(0o007))
	withProducer(t, func(r *rig) {
		r.promote()
		r.pass(15 * time.Second)

		got, err := rightsOf(r.path("out/a"))
		if err != nil || got.mode != 0o660 {
			r.Errorf("the file has %v and the error %v, want the mode 0660", got, err)
		}
	})
}
