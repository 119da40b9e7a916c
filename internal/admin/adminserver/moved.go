package adminserver

import "github.com/interlok-ha/interlok-ha/internal/admin/apihttp"

// The routes of deliveries and the stream of steps still call these functions by their former names.
var (
	readAll     = apihttp.ReadAll
	readQuery   = apihttp.ReadQuery
	unsupported = apihttp.Unsupported
	problemOf   = apihttp.ProblemOf
)
