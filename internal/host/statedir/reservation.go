package statedir

import (
	"os"
	"path/filepath"
	"strings"

	"github.com/interlok-ha/interlok-ha/internal/host/smallfile"
)

// Root may set a machine up for an instance that another user will run, who could not enter root's directories. So if
// that user is not known, init and join leave only a file, the reservation, in the folder of all clusters. Its first
// line has the instance's name, and the second says "founder" on the machine of init.

const founderWord = "founder"

func reservation(dir string) string {
	return filepath.Join(filepath.Dir(filepath.Dir(dir)), "."+filepath.Base(dir))
}

// Reserve notes which instance will create the state directory dir, which has the default path.
func Reserve(dir, name string, founds bool) error {
	text := name + "\n"
	if founds {
		text += founderWord
	}
	return smallfile.ReplacePublic(reservation(dir), text)
}

// Reserved returns the arguments of [Reserve]. The name is empty if dir is not reserved.
func Reserved(dir string) (name string, founds bool) {
	b, _, _ := smallfile.Read(reservation(dir))
	name, rest, _ := strings.Cut(string(b), "\n")
	return name, rest == founderWord
}

// Redeem moves the permit to found the cluster from a reservation into dir. A reservation that cannot be removed is
// ignored, because it would outlast the state. After an error the first election needs all machines.
func Redeem(dir string) {
	if name, founds := Reserved(dir); name != "" && os.Remove(reservation(dir)) == nil && founds {
		_ = smallfile.Replace(Founder(dir), nil)
	}
}
