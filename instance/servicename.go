package instance

import (
	"hash/crc32"
	"os"
	"slices"
	"strings"

	"github.com/interlok-ha/interlok-ha/instance/internal/servicename"
)

// announcedService returns the checksum by which the heartbeats say which service this instance runs, or 0 if they do
// not. A key or a written cluster name, even "default", already says which instances belong together.
func (n *Node) announcedService() uint32 {
	isNamed := n.settings.Shown("failover.cluster").Origin != "default" || n.settings.Cluster != "default"
	name := n.serviceName()
	if isNamed || n.hasKey() || name == "" {
		return 0
	}
	return max(1, crc32.ChecksumIEEE([]byte(name)))
}

// serviceName returns the name of what this instance runs as master, or "" if it runs nothing.
func (n *Node) serviceName() string {
	switch {
	case len(n.settings.Units) > 0:
		return strings.Join(slices.Sorted(slices.Values(n.settings.Units)), ";")
	case len(n.cfg.Command) > 0:
		return servicename.OfCommand(n.cfg.Command)
	case n.cfg.Work != nil:
		return servicename.OfCommand(os.Args[:1])
	}
	return ""
}
