package main

// Only the inserted code calls package profiler. This import makes go mod tidy keep its module.
import _ "github.com/interlok-ha/interlok-ha/profiler"
