package config

import (
	"encoding/base64"
	"errors"
	"fmt"
	"math"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/witness/schemes"
)

// A kind is the type of a setting, such as port or duration. Its set function parses a value and stores it in
// the setting's field. Errors from set must not reveal a secret value.
type kind struct {
	name  string
	set   func(v string) *Fault
	clear func() // resets the field, so that an earlier value has no effect
	// text returns the value of the field, in one spelling.
	text func() string
}

// value defines a setting that is parsed by the given function and stored in field.
func value[T any](name string, field *T, parse func(string) (T, *Fault)) kind {
	set := func(v string) *Fault {
		x, bad := parse(v)
		if bad == nil || bad.accepted {
			*field = x
		}
		return bad
	}
	return kind{name: name, set: set, clear: func() { *field = *new(T) }, text: func() string { return textOf(*field) }}
}

// listOf defines a setting whose value is a list. Each item is parsed by the given function.
func listOf[T any](name, separators, instead string, field *[]T, parse func(item string) (T, *Fault)) kind {
	return value(name, field, func(v string) (all []T, bad *Fault) {
		for _, item := range splitList(v, separators) {
			x, bad := parse(item)
			if bad != nil {
				return nil, bad
			}
			all = append(all, x)
		}
		if len(all) == 0 {
			return nil, complain(instead, "%s is an empty list", quote(v))
		}
		return all, nil
	})
}

func group(field *netip.Addr) kind {
	return value("multicast address", field, func(v string) (netip.Addr, *Fault) {
		a, err := netip.ParseAddr(v)
		if a = a.Unmap(); err != nil || !a.IsMulticast() {
			return a, complain("write an address in 224.0.0.0/4 or ff00::/8, such as 230.0.0.1", "%s is not a multicast address", quote(v))
		}
		return a, nil
	})
}

func port(field *uint16) kind { return value("port", field, parsePort) }

func parsePort(v string) (uint16, *Fault) {
	n, err := strconv.ParseUint(v, 10, 16)
	if err != nil || n == 0 {
		return 0, complain("write a number from 1 to 65535, such as 2710", "%s is not a port", quote(v))
	}
	return uint16(n), nil
}

// duration defines a setting whose value is a duration within the given limits, in whole milliseconds. A
// number without a suffix is read in the given unit.
func duration(unit string, least, most time.Duration, field *time.Duration) kind {
	example := map[string]string{"ms": "1000 (milliseconds), 250ms or 3s", "s": "20 (seconds), 500ms or 1m"}[unit]
	return value("duration ("+unit+")", field, func(v string) (time.Duration, *Fault) {
		text := v
		if _, err := strconv.ParseFloat(v, 64); err == nil {
			text += unit
		}
		// A number with an exponent, such as 1e3, is refused here, because ParseDuration does not accept it.
		d, err := time.ParseDuration(text)
		if err != nil {
			return 0, complain("write a number of "+unit+" or a number with a unit, such as "+example, "%s is not a duration", quote(v))
		}
		instead := fmt.Sprintf("write %v to %v, such as %s", least, most, example)
		if d < least || d > most {
			return 0, complain(instead, "%s is out of range", quote(v))
		}
		if d%time.Millisecond != 0 {
			return 0, complain(instead, "%s is not a whole number of milliseconds", quote(v))
		}
		return d, nil
	})
}

func integer[T int | int64 | uint64](least, most T, field *T) kind {
	return value("number", field, func(v string) (T, *Fault) { return parseInteger(v, least, most) })
}

func parseInteger[T int | int64 | uint64](v string, least, most T) (T, *Fault) {
	instead := fmt.Sprintf("write a whole number from %d to %d", least, most)
	n, err := strconv.ParseInt(v, 10, 64)
	switch {
	case errors.Is(err, strconv.ErrSyntax):
		return 0, complain(instead, "%s is not a whole number", quote(v))
	case err != nil || n < int64(least) || n > int64(most):
		return 0, complain(instead, "%s is out of range", quote(v))
	}
	return T(n), nil
}

func boolean(field *bool) kind {
	return value("true or false", field, func(v string) (bool, *Fault) {
		on := strings.EqualFold(v, "true")
		if !on && !strings.EqualFold(v, "false") {
			return false, complain("write true or false", "%s is neither true nor false", quote(v))
		}
		return on, nil
	})
}

func enum[T ~string](field *T, words ...T) kind {
	names := make([]string, len(words))
	for i, w := range words {
		names[i] = string(w)
	}
	last := len(names) - 1
	list := strings.Join(names[:last], ", ") + " or " + names[last]
	return value(list, field, func(v string) (T, *Fault) {
		w := T(strings.ToLower(v))
		if !slices.Contains(words, w) {
			return "", complain("write "+list, "%s is not one of its values", quote(v))
		}
		return w, nil
	})
}

// stopSignal defines a setting whose value is a termination signal, such as TERM or SIGTERM.
func stopSignal(field *StopSignal) kind {
	k := enum(field, "term", "int", "quit", "hup", "usr1", "usr2", "winch")
	set := k.set
	k.set = func(v string) *Fault { return set(strings.TrimPrefix(strings.ToLower(v), "sig")) }
	return k
}

// parseSocketMode accepts multicast and tcp, and refuses jgroups. Any other value counts as multicast, as it
// does in the Java product Interlok.
func parseSocketMode(v string) (SocketMode, *Fault) {
	const instead = "write multicast or tcp"
	switch mode := SocketMode(strings.ToLower(v)); mode {
	case SocketMulticast, SocketTCP:
		return mode, nil
	case "jgroups":
		return "", complain(instead, "jgroups is not supported")
	}
	return SocketMulticast, accept(instead, "%s counts as multicast", quote(v))
}

// position defines the setting for a slave's position in the order of promotion. An empty value counts as 0,
// because generated configuration files may leave it blank.
func position(field *int) kind {
	return value("number", field, func(v string) (int, *Fault) {
		if v == "" {
			return 0, accept("write a number, or remove the key", "without a value it counts as 0: a free position is assigned")
		}
		return parseInteger(v, 0, math.MaxUint16)
	})
}

// splitList splits v at each of the separators. It leaves out empty parts, and trims the space around the
// others.
func splitList(v, separators string) []string {
	var list []string
	for _, part := range strings.FieldsFunc(v, func(r rune) bool { return strings.ContainsRune(separators, r) }) {
		if part = strings.TrimSpace(part); part != "" {
			list = append(list, part)
		}
	}
	return list
}

// parseStore checks the scheme of the witness database's URL; the driver checks the rest. The error omits the
// URL, which may contain a password.
func parseStore(v string) (string, *Fault) {
	scheme, rest, _ := strings.Cut(v, "://")
	if rest == "" || !schemes.Known(scheme) {
		return v, complain("write "+schemes.URLs(), "it is not the URL of a %s database", schemes.Databases())
	}
	return v, nil
}

// pathKind identifies settings whose value is a path. A relative path in a configuration file is resolved
// against that file's folder.
const pathKind = "path"

func path(field *string) kind {
	return value(pathKind, field, func(v string) (string, *Fault) {
		if strings.ContainsRune(v, 0) {
			return v, complain("write a path", "%s has a NUL character", quote(v))
		}
		return v, nil
	})
}

// promoteWait defines the setting failover.cache.promote.wait. Its value is a duration, or "block" to wait
// forever.
func promoteWait(c *Cache) kind {
	k := duration("ms", 0, 24*time.Hour, &c.PromoteWait)
	wait := k.set
	k.name += " or block"
	k.set = func(v string) *Fault {
		c.PromoteWaitForever = strings.EqualFold(v, "block")
		if c.PromoteWaitForever {
			k.clear()
			return nil
		}
		bad := wait(v)
		if bad != nil {
			bad.Instead += ", or block"
		}
		return bad
	}
	return k
}

const keySeparators = ";, \t\r\n\f"

// parseKeys parses shared keys in base64, with ; , or white space between them. The word none stands for
// packets without a signature, and becomes a key of 32 zero bytes.
func parseKeys(text string) ([]Secret, *Fault) {
	const instead = "write what `interlok-ha keygen` prints"
	var list []Secret
	for i, w := range splitList(text, keySeparators) {
		if strings.EqualFold(w, noKey) {
			list = append(list, Secret{})
			continue
		}
		b, err := base64.StdEncoding.DecodeString(w)
		if err != nil {
			return nil, complain(instead, "key %d is not base64", i+1)
		}
		if len(b) != len(Secret{}) {
			return nil, complain(instead, "key %d has %d bytes, not 32", i+1, len(b))
		}
		if Secret(b) == (Secret{}) {
			return nil, complain(instead, "key %d is all zeros", i+1)
		}
		list = append(list, Secret(b))
	}
	if len(list) == 0 {
		return nil, complain(instead, "there is no key")
	}
	return list, nil
}

// size defines a setting whose value is a number of bytes with an optional unit. As in Ehcache and Java, K,
// KB and KiB all mean 1024.
func size(least, most int64, field *int64) kind {
	return value("size", field, func(v string) (int64, *Fault) {
		instead := fmt.Sprintf("write %s to %s, such as 200M", sizeText(least), sizeText(most))
		n, ok := parseSize(v)
		switch {
		case !ok:
			return 0, complain(instead, "%s is not a size", quote(v))
		case n < float64(least) || n > float64(most):
			return 0, complain(instead, "%s is out of range", quote(v))
		}
		return int64(n), nil
	})
}

// sizeUnits lists the size suffixes. The suffix at index i stands for 1024^i bytes.
const sizeUnits = " KMGT"

var sizeWord = regexp.MustCompile(`^(-?[0-9.]+)\s*(?:([KMGT])(?:I?B)?|B)?$`)

func parseSize(v string) (bytes float64, ok bool) {
	m := sizeWord.FindStringSubmatch(strings.ToUpper(strings.TrimSpace(v)))
	if m == nil {
		return 0, false
	}
	n, err := strconv.ParseFloat(m[1], 64)
	return n * float64(int64(1)<<(10*strings.Index(sizeUnits, m[2]))), err == nil
}

// sizeText formats a number of bytes with the largest unit that divides it, such as 200M.
func sizeText(n int64) string {
	unit := 0
	for ; unit < len(sizeUnits)-1 && n >= 1024 && n%1024 == 0; unit++ {
		n /= 1024
	}
	return strings.TrimSpace(fmt.Sprintf("%d%c", n, sizeUnits[unit]))
}

const commandKind = "command"

func argv(field *[]string) kind {
	return value(commandKind, field, func(v string) ([]string, *Fault) {
		args, ok := splitCommand(v)
		if !ok {
			return nil, complain("close every quote, or write a script and name it here", "%s ends inside a quote", quote(v))
		}
		if len(args) == 0 || args[0] == "" || strings.ContainsRune(v, 0) {
			return nil, complain("write a program and its arguments", "%s is not a command", quote(v))
		}
		if i := slices.IndexFunc(args, forShell.MatchString); i >= 0 && args[max(i-1, 0)] != "-c" {
			return args, accept("write a script and name it here, or sh -c '...'", "no shell runs the command, so %s is passed to it unchanged", quote(args[i]))
		}
		return args, nil
	})
}

// forShell matches an argument that begins with shell syntax, such as |, > or $VAR.
var forShell = regexp.MustCompile("^([#|&`]|\\d*[<>]|~/|\\$[A-Za-z_{(])")

// Patterns for the words of a command, for the quoted parts of a word, and for escapes within double quotes.
var (
	commandWord = regexp.MustCompile(`(?s)(?:[^\s'"\\]|\\.|'[^']*'|"(?:[^"\\]|\\.)*")+`)
	quotedPart  = regexp.MustCompile(`(?s)\\.|'[^']*'|"(?:[^"\\]|\\.)*"`)
	escapedMark = regexp.MustCompile(`\\(["\\])`)
)

// splitCommand splits a command into words as a shell does, with its quotes and backslashes, but expands
// nothing. ok is false if a quote is not closed.
func splitCommand(v string) (args []string, ok bool) {
	for _, word := range commandWord.FindAllString(v, -1) {
		args = append(args, quotedPart.ReplaceAllStringFunc(word, func(part string) string {
			switch part[0] {
			case '\\':
				return part[1:]
			case '"':
				return escapedMark.ReplaceAllString(part[1:len(part)-1], "$1")
			}
			return part[1 : len(part)-1]
		}))
	}
	return args, strings.TrimSpace(commandWord.ReplaceAllString(v, "")) == ""
}
