package adminserver

import "github.com/interlok-ha/interlok-ha/internal/admin/apihttp"

// The stream of steps still calls this function by its former name.
var problemOf = apihttp.ProblemOf
