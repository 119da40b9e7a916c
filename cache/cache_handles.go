package cache

// Internal is a Cache with the further methods that the instance and package mirror need. Programs do not need them,
// and they may change in any release.
type Internal struct{ *Cache }

// Internal returns the handle for the parts of an instance.
func (c *Cache) Internal() Internal { return Internal{c} }

// Format returns [Config].Format.
func (c Internal) Format() Format { return c.cfg.Format }
