package report

import "embed"

// Source contains the files that package weave copies into a program that does not depend on this module.
//
//go:embed calls.go client.go dial_others.go dial_unix.go features.go fence.go message.go
//go:embed open.go release030.go report.go stream.go text.go watch.go
var Source embed.FS
