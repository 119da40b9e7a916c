package setup

import (
	"cmp"
	"errors"
	"io/fs"
	"maps"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/interlok-ha/interlok-ha/config"
)

// storedSettings returns the settings in the folder dir: those that all machines share, and those of this one.
func storedSettings(dir string) (shared, own map[string]string, _ error) {
	file, err := filepath.Abs(filepath.Join(dir, SettingsFile))
	if err != nil {
		return nil, nil, err
	}

	host, _ := os.Hostname() // an error leaves host empty, and config.Load reports that it needs a name
	s, err := config.Load(config.Source{File: file, Hostname: host, Root: true, Check: true})
	if err != nil {
		return nil, nil, err
	}

	shared = map[string]string{keyFile: KeyFile}
	own = map[string]string{}
	for _, row := range s.Show() {
		isFromFile := row.File == file && row.Value != ""
		isKey := row.Key == keyFile || row.Key == "failover.key" // the key travels apart from the settings
		if !isFromFile || isKey {
			continue
		}

		switch {
		case row.Key == keyWitness:
			shared[row.Key] = s.Election.Witness // Show hides it
		case slices.Contains(ownKeys, row.Key), row.Key == "failover.votes":
			own[row.Key] = row.Value

		// An address in the cache's bind setting belongs to this machine, and only the port is shared. The same holds
		// for the interfaces of the floating addresses, if each machine can find its own.
		case row.Key == keyBind && s.Cache.Bind.Addr().IsValid() && !s.Cache.Bind.Addr().IsUnspecified():
			own[row.Key] = row.Value
			shared[row.Key] = row.Value[strings.LastIndex(row.Value, ":"):]
		case row.Key == keyAddress:
			own[row.Key] = row.Value
			shared[row.Key] = withoutInterfaces(row.Value)
		default:
			shared[row.Key] = row.Value
		}
	}
	return shared, own, nil
}

// withoutInterfaces prepares floating addresses for a join token, by removing the "@eth0" from each address that lies
// in a network of that interface. The interface may have another name on another machine, and [Machine.placeAddresses]
// finds it there.
func withoutInterfaces(addresses string) string {
	list := splitList(addresses)
	here := withoutFloating(subnets(), addresses)
	for i, item := range list {
		prefix, card, _ := strings.Cut(item, "@")
		p, _ := netip.ParsePrefix(prefix)
		if found, _ := networkOf(p.Addr(), here); found == card {
			list[i] = prefix
		}
	}
	return strings.Join(list, ";")
}

// StoredPlan returns the plan of a machine that is set up, as its files have it today. An empty dir means SystemDir.
func StoredPlan(dir string, command []string) (p Plan, own map[string]string, err error) {
	p.Key, err = ExistingKey(cmp.Or(dir, SystemDir))
	if err == nil && p.Key != "" {
		p.Settings, own, err = storedSettings(cmp.Or(dir, SystemDir))
	}

	switch {
	case errors.Is(err, fs.ErrNotExist), err == nil && p.Settings[keyPeers] == "":
		return p, nil, errMissingFlags
	case err != nil:
		return p, nil, err
	case p.Settings[keyQuorum] == "" || p.Settings[keyBind] == "":
		return p, nil, refuse("set them on all machines, or copy key and settings by hand",
			"a token needs %s and %s, and the settings of this machine lack one", keyQuorum, keyBind)
	case isWitness(own):
		return p, nil, refuse("run this on a machine that can be master",
			"this machine is a witness, so its files do not say what the master runs")
	}

	p.Command = command
	if len(command) == 0 && dir == "" {
		p.Command, err = storedCommand()
	}
	return p, own, err
}

// Complete adds to a plan the settings and the command that this machine's files have, and the plan lacks. init can be
// run again with fewer flags, or after the file was edited by hand, and the token that it prints must still carry
// everything. If the files cannot be read, Complete does nothing, and [Prepare] reports that.
func (p *Plan) Complete(dir string) {
	shared, _, err := storedSettings(cmp.Or(dir, SystemDir))
	if err != nil {
		return
	}

	if p.hasUsualLease && shared[keyDelay] != "" && shared[keyRetries] != "" {
		delete(p.Settings, keyDelay)
		delete(p.Settings, keyRetries)
	}

	maps.Copy(shared, p.Settings)
	p.Settings = shared
	if len(p.Command)+len(shared[keyUnit]) == 0 && dir == "" {
		p.Command, _ = storedCommand()
	}
}

// storedCommand returns the command that the service of the package is started with.
func storedCommand() ([]string, error) {
	text, err := readText(argsFile)
	line := argsPattern.FindString(text)
	if line == "" {
		return nil, err
	}

	command, ok := parseArgsLine(line)
	if !ok {
		return nil, refuse(`write it as ARGS="-- COMMAND ARG...", and settings in `+SettingsFile,
			"a token cannot carry the ARGS of %s", argsFile)
	}
	return command, nil
}
