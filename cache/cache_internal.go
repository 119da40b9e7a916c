package cache

// Internal is a Cache with the further methods that the instance and package mirror need. Programs do not need them,
// and they may change in any release:
//   - Election and handover: [Internal.Conclude], [Internal.Promised], [Internal.CaughtUp], [Internal.WasLevel],
//     [Internal.FollowRelayed]
//   - Quorum: [Internal.SetVoters], [Internal.Commits], [Internal.AwaitTerm], [Internal.AwaitSlaves]
//   - Addresses and keys: [Internal.Learn], [Internal.Expect], [Internal.Move], [Internal.Advertise],
//     [Internal.Advertised], [Internal.AcceptAt], [Internal.ListenerFile], [Internal.ClosedPort], [Internal.SetKeys]
//   - The bus between instances: [Internal.Ask], [Internal.AskAt], [Internal.Call], [Internal.SetAbout],
//     [Internal.About], [Internal.Greeting], [Internal.SlaveGreetings]
//   - Files: [Internal.Backup], [Internal.SetAside], [Internal.Terms], [Internal.CompareDir]
//   - Messages: [Internal.Format], [Internal.Archive]
type Internal struct{ *Cache }

// Internal returns the handle for the parts of an instance.
func (c *Cache) Internal() Internal { return Internal{c} }

// Format returns [Config].Format.
func (c Internal) Format() Format { return c.cfg.Format }
