package ha

// Version returns the version that this instance announces.
func (c *Cluster) Version() string { return c.node.Status().Instance.Version }
