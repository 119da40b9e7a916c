package admin

import "fmt"

// MaxSocketPath is the maximum length of a Unix socket path on Linux. The BSDs allow only 103 bytes, so a
// path can pass this limit and still fail there when the server listens.
const MaxSocketPath = 107

// CheckSocketPath returns an *Error if path is too long for a Unix socket. The error says how to get a
// shorter one. CheckSocketPath looks at no files.
func CheckSocketPath(path string) error {
	if path == "" {
		return SocketError(nil, "no socket path given", "")
	}
	if n := len(path); n > MaxSocketPath {
		return SocketError(nil,
			fmt.Sprintf("the socket path %s has %d bytes, the system allows %d", path, n, MaxSocketPath),
			"choose a shorter name or cluster, or set XDG_RUNTIME_DIR to a shorter folder")
	}
	return nil
}

// SocketError returns the error for a socket that cannot be used, with its cause, a detail and the remedy.
func SocketError(err error, detail, mend string) error {
	return &Error{Kind: KindBadSocket, Detail: detail, Mend: mend, Err: err}
}
