//go:build !unix

package folder

// explainRefusal adds nothing on this system, whose access rights are not described by an owner and a mode.
func explainRefusal(err error) error { return err }

// checkGroup finds nothing on this system.
func checkGroup(string) error { return nil }
