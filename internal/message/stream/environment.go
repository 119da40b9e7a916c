package stream

import "os"

// Socket returns the path of the socket of the instance that started this program, or "" if there is none.
func Socket() string {
	if !canDial {
		return ""
	}
	return os.Getenv("INTERLOK_HA_SOCKET")
}

// Credential returns the path of the file in which a systemd unit receives the variables of its instance. It returns ""
// if this program has no credentials.
func Credential() string {
	dir := os.Getenv("CREDENTIALS_DIRECTORY")
	if dir == "" || !canDial {
		return ""
	}
	return dir + "/interlok-ha"
}

// Cluster returns the name of the cluster whose instance has started this program.
func Cluster() string { return os.Getenv("INTERLOK_HA_CLUSTER") }

// Standby reports whether an instance may have started this program in warm standby, that is, before becoming master.
// The sign is that the environment has no fencing token. With protocol 3.3 there never is a token, so the result is
// true on a master too. That is harmless, because the wait for mastership then ends at once.
func Standby() bool {
	return os.Getenv("INTERLOK_HA_INSTANCE") != "" && os.Getenv("INTERLOK_HA_TOKEN") == ""
}
