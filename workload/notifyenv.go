package workload

// NotifyEnviron returns the environment of a notification, which is that of COMMAND: base, and the variables of r.
// The keeper gives the same to the notification that it runs after the death of the instance.
func (r Reign) NotifyEnviron(base []string) []string { return r.environ(base, "") }
