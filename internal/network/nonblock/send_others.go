//go:build !unix

package nonblock

func send(uintptr, []byte) int { return 0 }
