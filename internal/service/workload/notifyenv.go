package workload

// NotifyEnviron returns the environment of a notification. It is the same as for COMMAND: base, and the variables that
// describe the term. The keeper uses it too, for the notification that it runs after the instance has died.
func (r Reign) NotifyEnviron(base []string) []string { return r.environ(base, "") }
