// Package cachetest lets the tests of other folders use cache/internal/cachetest.
package cachetest

import "github.com/interlok-ha/interlok-ha/cache/internal/cachetest"

type (
	Fabric    = cachetest.Fabric
	Instance  = cachetest.Instance
	Lab       = cachetest.Lab
	LabConfig = cachetest.LabConfig
	Link      = cachetest.Link
)

var (
	NewFabric = cachetest.NewFabric
	NewLab    = cachetest.NewLab
)

const Port = cachetest.Port
