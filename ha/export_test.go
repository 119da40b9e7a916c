package ha

// Version returns the version that this instance announces.
func (c *Cluster) Version() string { return c.node.Status().Instance.Version }

// ID returns the id of this instance.
func (c *Cluster) ID() string { return c.self.id }

// AddrOf returns the address to which this instance would forward requests if the instance with this id were master.
func (c *Cluster) AddrOf(id string) string {
	m, _ := c.locate(id, "")
	return m.Addr
}
