package main

import (
	"cmp"
	"fmt"

	"github.com/interlok-ha/interlok-ha/config"
)

// This file has the phrases that stand for the codes of a status.

// designText names the protocol between the instances.
func designText(design string) string {
	if design == string(config.Design33) {
		return "master by position (as in Interlok 3.3)"
	}
	return "master by election"
}

// maintenanceText says what a maintenance means.
const maintenanceText = "no machine takes over"

// dropReasons explains the causes for which packets are dropped.
var dropReasons = map[string]string{
	"short":    "too short",
	"magic":    "from another program",
	"version":  "from an unknown release",
	"length":   "wrong length",
	"cluster":  "from another cluster",
	"unsigned": "sent without a cluster key",
	"key":      "sent with another cluster key",
	"forged":   "damaged or forged",
	"field":    "invalid content",
	"flood":    "too many new instances at one address",
	"rule":     "filtered out",
	"overflow": "arrived too fast",
}

// droppedText says how many packets were dropped for a cause.
func droppedText(n uint64, cause string) string {
	return fmt.Sprintf("%d ignored (%s)", n, cmp.Or(dropReasons[cause], cause))
}
