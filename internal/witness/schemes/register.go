package schemes

import "github.com/interlok-ha/interlok-ha/internal/advice/shell"

// NoRegister is shown to the operator while the database has not been initialized as a witness.
var NoRegister = shell.Textf("no register yet: a master creates it when it receives heartbeats of another instance, "+
	"or an operator with %s", shell.Interlok("witness init"))
