package workload

import (
	"bufio"
	"bytes"
	"io"
	"os"
	"strconv"

	"golang.org/x/sys/unix"
)

// Slim reduces the resident memory of this process by dropping its pages of code and constants. Most were
// needed only for startup, and the kernel reloads the others from the file on demand. Slim skips mappings
// with modified pages, which could not be reloaded.
func Slim() {
	smaps, err := os.Open("/proc/self/smaps")
	if err != nil {
		return
	}
	mappings := reloadableMappings(smaps)
	_ = smaps.Close()

	// Drop the pages only at the end of Slim. Any code that runs after this loop makes the kernel reload that code's
	// pages and their neighbours.
	for _, m := range mappings {
		_, _, _ = unix.Syscall(unix.SYS_MADVISE, uintptr(m.start), uintptr(m.end-m.start), unix.MADV_DONTNEED)
	}
}

// mapping is a range of addresses in this process.
type mapping struct{ start, end uint64 }

// reloadableMappings returns the read-only file mappings without modified pages. The parameter smaps supplies a text in
// the format of proc_pid_smaps(5). The text is read line by line, because the keeper runs without garbage collection,
// and would never free a copy of the whole text.
func reloadableMappings(smaps io.Reader) (list []mapping) {
	var m mapping // m is empty if the present mapping must stay in memory.
	for lines := bufio.NewScanner(smaps); lines.Scan(); {
		name, rest, _ := bytes.Cut(lines.Bytes(), []byte(" "))
		isZero := bytes.HasPrefix(bytes.TrimSpace(rest), []byte("0 "))

		switch {
		case bytes.Contains(name, []byte("-")):
			m = readOnlyFileMapping(name, rest)
		case string(name) == "Anonymous:" && !isZero: // the program loader, for example, has written to the mapping
			m = mapping{}
		case string(name) == "Swap:" && isZero && m.start < m.end: // this line comes after "Anonymous:"
			list = append(list, m)
		}
	}
	return list
}

// readOnlyFileMapping parses the first line of an entry in /proc/self/smaps. The caller splits that line into the
// parameters addresses ("start-end") and details ("perms offset device inode path"). It returns an empty mapping unless
// a file is mapped privately and read-only.
func readOnlyFileMapping(addresses, details []byte) (m mapping) {
	if !bytes.HasPrefix(details, []byte("r-xp ")) && !bytes.HasPrefix(details, []byte("r--p ")) {
		return mapping{}
	}
	if fields := bytes.Fields(details); len(fields) < 4 || string(fields[3]) == "0" {
		return mapping{}
	}

	from, to, _ := bytes.Cut(addresses, []byte("-"))
	m.start, _ = strconv.ParseUint(string(from), 16, 64)
	m.end, _ = strconv.ParseUint(string(to), 16, 64)
	return m
}
