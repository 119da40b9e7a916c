package profiler

import (
	"bufio"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"

	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
	"github.com/interlok-ha/interlok-ha/internal/message/stream"
)

var errNoInstance = errors.New("no instance has started this program; try it with: interlok-ha dev -- PROGRAM, " +
	"run it with: interlok-ha run -- PROGRAM, and test it with profilertest.New")

// needsInstancesUser is the remedy for a unit whose user may not send reports to the instance.
const needsInstancesUser = "set User= in this program's unit to the user of the instance, " +
	"which is interlok-ha with the package, or to root"

// remoteInstance is the instance in another process to which a profiler reports.
type remoteInstance struct {
	socket  string
	cluster string
	ofUnit  bool // ofUnit is true if the instance runs this program as a unit of systemd.
}

// instanceOfCommand returns the instance that the environment names. Its socket is empty if there is none.
func instanceOfCommand() remoteInstance {
	return remoteInstance{socket: stream.Socket(), cluster: stream.Cluster()}
}

// findInstance returns the instance that runs this program, as its command or as a unit.
func findInstance() (remoteInstance, error) {
	if found := instanceOfCommand(); found.socket != "" {
		return found, nil
	}
	return instanceOfUnit()
}

// advisedCluster returns the cluster on which the commands in errors act: that of the instance that runs this program.
func advisedCluster() shell.Target {
	found, _ := findInstance() // After an error there is no socket, and the commands name no cluster.
	return shell.OfSocket(found.socket)
}

// instanceOfUnit returns the instance that the unit's credential names. It does not copy the credential's variables
// into the environment, because that would also switch on the woven hooks of this program and of its children.
func instanceOfUnit() (remoteInstance, error) {
	found := remoteInstance{ofUnit: true}
	path := stream.Credential()
	if path == "" {
		return found, errNoInstance
	}

	file, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) { // The unit has only other credentials.
		return found, errNoInstance
	}
	if err != nil {
		return found, found.withRemedy(fmt.Errorf("read the unit's credential: %w", err))
	}
	defer file.Close()

	lines := bufio.NewScanner(file)
	for lines.Scan() {
		switch name, value, _ := strings.Cut(lines.Text(), "="); name {
		case "INTERLOK_HA_SOCKET":
			found.socket = value
		case "INTERLOK_HA_CLUSTER":
			found.cluster = value
		}
	}
	if err := lines.Err(); err != nil {
		return found, fmt.Errorf("read the unit's credential %s: %w", path, err)
	}

	if found.socket == "" {
		return found, fmt.Errorf("the credential %s names no socket: %w", path, errNoInstance)
	}
	return found, nil
}

// withRemedy adds the remedy to an error that the user of a unit has caused.
func (r remoteInstance) withRemedy(err error) error {
	isRefused := errors.Is(err, fs.ErrPermission) || errors.Is(err, stream.ErrOtherUser)
	if r.ofUnit && isRefused {
		return fmt.Errorf("%w; %s", err, needsInstancesUser)
	}
	return err
}
