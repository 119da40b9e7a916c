package workload

import (
	"encoding/hex"
	"fmt"
	"slices"
	"strings"

	"github.com/interlok-ha/interlok-ha/internal/host/smallfile"
)

// Reign describes the master's current term. COMMAND receives the fields as environment variables. If a field
// is empty, COMMAND does not get that variable, not even from [Config.Env].
type Reign struct {
	Token     string   // INTERLOK_HA_TOKEN, the fencing token; empty in clusters with protocol version 3.3
	Epoch     uint64   // INTERLOK_HA_EPOCH, set only with a Token; 0 = not known yet: when COMMAND starts, the real epoch replaces the 0 here and in the token
	Cluster   string   // INTERLOK_HA_CLUSTER
	Instance  string   // INTERLOK_HA_INSTANCE, the instance's name
	ID        [16]byte // INTERLOK_HA_ID, as 32 hex digits
	Socket    string   // INTERLOK_HA_SOCKET, path of the instance's Unix socket
	TokenFile string   // INTERLOK_HA_TOKEN_FILE; see [WriteTokenFile]
	URL       string   // INTERLOK_HA_URL, the instance's address on loopback
	APIToken  string   // INTERLOK_HA_API_TOKEN, the token for requests to URL
}

// runVariable is an environment variable that gets a new random value each time COMMAND is started. If the
// helper process that supervises COMMAND is killed, the instance finds COMMAND's processes by this value.
const runVariable = "INTERLOK_HA_RUN"

// environ returns COMMAND's environment: base plus the INTERLOK_HA_* variables, which override entries of the
// same name.
func (r Reign) environ(base []string, run string) []string {
	epoch := ""
	if r.Token != "" {
		epoch = fmt.Sprintf("%020d", r.Epoch)
	}
	ours := []string{
		"INTERLOK_HA_TOKEN=" + r.Token,
		"INTERLOK_HA_EPOCH=" + epoch,
		"INTERLOK_HA_CLUSTER=" + r.Cluster,
		"INTERLOK_HA_INSTANCE=" + r.Instance,
		"INTERLOK_HA_ID=" + hex.EncodeToString(r.ID[:]),
		"INTERLOK_HA_SOCKET=" + r.Socket,
		"INTERLOK_HA_TOKEN_FILE=" + r.TokenFile,
		"INTERLOK_HA_URL=" + r.URL,
		"INTERLOK_HA_API_TOKEN=" + r.APIToken,
		runVariable + "=" + run,
	}
	env := slices.DeleteFunc(slices.Clone(base), func(entry string) bool {
		name, _, _ := strings.Cut(entry, "=")
		return slices.ContainsFunc(ours, func(v string) bool { return strings.HasPrefix(v, name+"=") })
	})
	return append(env, slices.DeleteFunc(ours, func(v string) bool { return strings.HasSuffix(v, "=") })...)
}

// Environ returns the variables that COMMAND gets for this term, as KEY=VALUE.
func (r Reign) Environ() []string { return r.environ(nil, "") }

// setEpoch replaces the placeholder 0 with the real epoch in COMMAND's environment. The environment may have
// been built before the epoch was known.
func setEpoch(environ []string, epoch uint64) {
	for i, v := range environ {
		if strings.HasPrefix(v, "INTERLOK_HA_TOKEN=") || strings.HasPrefix(v, "INTERLOK_HA_EPOCH=") {
			environ[i] = strings.Replace(v, fmt.Sprintf("%020d", 0), fmt.Sprintf("%020d", epoch), 1)
		}
	}
}

// WriteTokenFile writes token and a newline to the file at path, which only its owner may read. The file
// is replaced in one step, so that a reader sees the old token or the new one, and never a part.
func WriteTokenFile(path, token string) error {
	// A takeover waits for this file, so it must not wait for the disk.
	if err := smallfile.ReplaceUnsynced(path, token+"\n"); err != nil {
		return fmt.Errorf("cannot write token file %s: %w", path, err)
	}
	return nil
}
