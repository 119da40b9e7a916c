package work

import (
	"io/fs"
	"regexp"
	"strings"
)

// restrictions lists the restrictions of a systemd unit that most often break a notification, and how a process
// recognizes each in its directory of /proc.
var restrictions = []struct {
	file string
	sign *regexp.Regexp
	text string
}{
	{
		"status", regexp.MustCompile(`(?m)^NoNewPrivs:\s+1$`),
		"NoNewPrivileges= (sendmail and sudo cannot get their privileges)",
	},
	{
		"mountinfo", regexp.MustCompile(`(?m)^\S+ \S+ \S+ \S+ / ro[, ]`),
		"ProtectSystem= (it can write only to ReadWritePaths=)",
	},
	{"status", regexp.MustCompile(`(?m)^Seccomp:\s+2$`), "SystemCallFilter="},
}

// restrictionsOf returns a remark that names the restrictions which the children of a process inherit, or "" if
// there are none. proc is the directory of the process in /proc.
func restrictionsOf(proc fs.FS) string {
	var found []string
	for _, r := range restrictions {
		if text, _ := fs.ReadFile(proc, r.file); r.sign.Match(text) { // Systems other than Linux have no such file.
			found = append(found, r.text)
		}
	}

	if len(found) == 0 {
		return ""
	}
	return "; it runs under the restrictions of this instance's unit or container: " + strings.Join(found, ", ")
}
