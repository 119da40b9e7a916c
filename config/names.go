package config

import (
	"fmt"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// parseLabel checks the name of an instance or a cluster, which becomes part of packets and paths.
func parseLabel(v string) (string, *Fault) {
	if bad := checkName(v, 63, "node-a"); bad != nil {
		return v, bad
	}

	switch {
	case v == "." || v == "..":
		return v, complain("choose another name, such as node-a", "%s cannot be the name of a file", quote(v))
	case strings.ContainsAny(v, ";,"):
		return v, accept("leave it out if it ends the name", "a ; or a , is part of a name")
	}
	return v, nil
}

// checkName returns a fault if v is empty, is too long, or contains a slash or an unprintable character.
func checkName(v string, most int, example string) *Fault {
	instead := fmt.Sprintf("write 1 to %d bytes without / and invisible characters, such as %s", most, example)
	switch {
	case v == "":
		return complain(instead, "the name is empty")
	case len(v) > most:
		return complain(instead, "%s has %d bytes", quote(v), len(v))
	case !utf8.ValidString(v) || strings.ContainsFunc(v, unsafeInName):
		return complain(instead, "%s has a character that cannot be seen, or is not UTF-8", quote(v))
	case strings.Contains(v, "/"):
		return complain(instead, "%s has a /", quote(v))
	}
	return nil
}

// unsafeInName reports whether r is a line break or an invisible character, with which a name could fake a
// log line or a table row. Package heartbeat rejects such names too.
func unsafeInName(r rune) bool {
	return r == utf8.RuneError || unicode.In(r, unicode.Cc, unicode.Cf, unicode.Zl, unicode.Zp)
}

// unitName matches the name of a systemd unit; see systemd.unit(5). Its first group captures the type suffix,
// if it is a supported one. A name without a suffix means a service.
var unitName = regexp.MustCompile(`^[A-Za-z0-9_\\][A-Za-z0-9:_.@\\-]*?(\.(service|target|socket|timer|path|mount))?$`)

// parseUnit checks the name of a systemd unit, and adds .service if it has no type.
func parseUnit(u string) (string, *Fault) {
	m := unitName.FindStringSubmatch(u)
	isTemplate := strings.Contains(u, "@.") || strings.HasSuffix(u, "@")

	switch {
	case m == nil || len(u) > 200 || isTemplate:
		return u, complain("write the name that systemctl shows, such as nginx.service",
			"%s is not the name of a unit", quote(u))
	case m[1] != "":
		return u, nil
	case unsupportedUnit.MatchString(u):
		return u, complain("name a service, target, socket, timer, path or mount",
			"a unit such as %s cannot be limited to one machine", quote(u))
	}
	return u + ".service", nil
}

var unsupportedUnit = regexp.MustCompile(`\.(automount|swap|slice|scope|device)$`)

// parseCgroup parses a cgroup path or the name of a systemd slice, and returns the path relative to the
// cgroup root. As in systemd, the slice a-b.slice becomes a.slice/a-b.slice.
func parseCgroup(v string) (string, *Fault) {
	p := strings.Trim(strings.TrimPrefix(strings.TrimPrefix(v, "/sys/fs/cgroup/"), "unified/"), "/")
	if !unitName.MatchString(strings.ReplaceAll(p, "/", "-")) || strings.Contains("/"+p+"/", "/../") {
		return v, complain("write a name such as orders.slice, as docker run --cgroup-parent has it",
			"%s is not the name of a cgroup", quote(v))
	}

	p = filepath.ToSlash(filepath.Clean(p))
	if slices.Contains([]string{"system.slice", "user.slice", "machine.slice", "init.scope"}, p) {
		return v, complain("name a cgroup for the containers alone, such as orders.slice",
			"%s has processes of the whole machine, which would be killed", quote(v))
	}

	if name, ok := strings.CutSuffix(p, ".slice"); ok && !strings.Contains(p, "/") {
		parts := strings.Split(name, "-")
		for i := range parts {
			parts[i] = strings.Join(strings.Split(name, "-")[:i+1], "-") + ".slice"
		}
		p = strings.Join(parts, "/")
	}
	return p, nil
}

// parseWord checks the name of an interface or a plugin.
func parseWord(v string) (string, *Fault) {
	isWindowsName := runtime.GOOS == "windows" && isPlainWord(strings.ReplaceAll(v, " ", "")) // such as "Ethernet 2"
	if !isPlainWord(v) && !isWindowsName {
		return v, complain("write one name such as eth0, or several with commas between them",
			"%s has a space, a / or a control character", quote(v))
	}
	return v, nil
}

// isPlainWord reports whether v is UTF-8 without a slash, a space or a control character.
func isPlainWord(v string) bool {
	return utf8.ValidString(v) && !strings.ContainsFunc(v, func(r rune) bool {
		return r == '/' || unicode.IsSpace(r) || unicode.IsControl(r)
	})
}
