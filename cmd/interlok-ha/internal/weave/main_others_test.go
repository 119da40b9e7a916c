//go:build !linux

package weave

import "os/exec"

func mortal(*exec.Cmd) {}
