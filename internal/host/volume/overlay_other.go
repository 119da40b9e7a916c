//go:build !linux

package volume

func isOverlay(string) bool { return false }
