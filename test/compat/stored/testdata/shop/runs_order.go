package main

import "github.com/interlok-ha/interlok-ha/flow"

// All runs of queue have the same order key.
var _ = define("queue", run.sell, flow.OrderBy(func(item string) string { return item }))
