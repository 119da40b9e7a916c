package work

import (
	"io/fs"
	"os"
	"regexp"
	"strings"
	"sync"
)

// restrictions lists the restrictions of a systemd unit that can make a program fail, and how a process recognizes each
// in its directory of /proc. The most frequent cause comes first.
var restrictions = []struct{ file, sign, text string }{
	{"mountinfo", `^\S+ \S+ \S+ \S+ / ro[, ]`, "ProtectSystem= (it can write only to ReadWritePaths=)"},
	{"mountinfo", `/inaccessible/dir /(home|root) `, "ProtectHome= (no /home or /root)"},
	{"mountinfo", `/systemd-private-\S+ /tmp `, "PrivateTmp= (its own /tmp)"},
	{"mountinfo", ` / /dev ro,.* - tmpfs `, "PrivateDevices="},
	// The bit 0x400 is CAP_NET_BIND_SERVICE.
	{"status", `^CapBnd:\s+\w{13}[0-389ab]\w\w$`, "CapabilityBoundingSet= (no ports below 1024)"},
	{"status", `^NoNewPrivs:\s+1$`, "NoNewPrivileges= (sendmail and sudo cannot get their privileges)"},
	{"status", `^Seccomp:\s+2$`, "SystemCallFilter="},
	{"limits", `^Max open files +\d+ +\d{1,4} `, "LimitNOFILE="},
}

// Restrictions names the restrictions that the programs of this instance inherit, or returns "" if there are none.
var Restrictions = sync.OnceValue(func() string { return restrictionsOf(os.DirFS("/proc/self")) })

// restrictionsOf names the restrictions of the process whose directory in /proc is proc.
func restrictionsOf(proc fs.FS) string {
	var found []string
	for _, r := range restrictions {
		text, _ := fs.ReadFile(proc, r.file) // Systems other than Linux have no such file.
		if regexp.MustCompile("(?m)" + r.sign).Match(text) {
			found = append(found, r.text)
		}
	}
	return strings.Join(found, ", ")
}
