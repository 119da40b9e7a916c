package main

import (
	"errors"
	"io/fs"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/interlok-ha/interlok-ha/admin"
	"github.com/interlok-ha/interlok-ha/cmd/interlok-ha/internal/cli"
	"github.com/interlok-ha/interlok-ha/cmd/interlok-ha/internal/setup"
	"github.com/interlok-ha/interlok-ha/config"
)

// instanceCommand makes a command that connects to an instance, and adds the flags that choose it.
func (a *app) instanceCommand(cmd *cobra.Command, run func(cmd *cobra.Command, c *admin.Client) error) *cobra.Command {
	a.addInstanceFlags(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		c, err := a.client(cmd)
		if err != nil {
			return err
		}
		return run(cmd, c)
	}
	return cmd
}

// addInstanceFlags adds the flags that choose an instance.
func (a *app) addInstanceFlags(cmd *cobra.Command) {
	f := cmd.Flags()
	f.String("instance", "", "`NAME` of the instance, if several run on this machine")
	f.String("cluster", "", "`CLUSTER` of the instance, if several run on this machine")
	f.String("socket", "", "`PATH` of the instance's Unix socket, in place of its name and cluster")
	for flag, word := range map[string]func(admin.Found) string{
		"instance": func(f admin.Found) string { return f.Name },
		"cluster":  func(f admin.Found) string { return f.Cluster },
	} {
		cli.CompleteFlag(cmd, flag, func(*cobra.Command) (words []string) {
			all, _ := admin.FindAll(a.clientRoot(), "", "") // an error is ignored; the shell then suggests no names
			for _, f := range all {
				words = append(words, word(f))
			}
			return words
		})
	}
}

// client returns an API client for the instance selected by --socket, --instance or --cluster. Without these
// flags it uses INTERLOK_HA_SOCKET if that is set. So COMMAND, which gets this variable, reaches the instance
// that runs it.
func (a *app) client(cmd *cobra.Command) (*admin.Client, error) {
	instance, _ := cmd.Flags().GetString("instance")
	cluster, _ := cmd.Flags().GetString("cluster")
	socket, _ := cmd.Flags().GetString("socket")
	switch chosen := instance + cluster; {
	case socket != "" && chosen != "":
		return nil, cli.UsageError(
			"--socket names the instance already, so it cannot be combined with --instance or --cluster",
			"leave --instance and --cluster out")
	case strings.Contains(chosen, "/"):
		return nil, cli.UsageError("--instance and --cluster are names, and must not contain a slash",
			"a path goes to --socket")
	case socket == "" && chosen == "":
		if socket = a.getenv("INTERLOK_HA_SOCKET"); socket == "" {
			socket = a.runningDev()
		}
	}
	if socket != "" {
		return admin.NewClient(socket), admin.CheckSocketPath(socket)
	}
	root := a.clientRoot()
	if cluster == "" && root == systemSockets {
		running, _ := admin.FindAll(root, "", instance) // Find reports the error
		switch meant := setup.OfFirstCluster("/", running); {
		case len(meant) == 1:
			return admin.NewClient(meant[0].Path), nil
		case len(meant) == 0 && len(running) > 0 && instance == "":
			return nil, setup.NotRunning(running[0].Cluster)
		}
	}
	f, err := admin.Find(root, cluster, instance)
	if e, ok := errors.AsType[*admin.Error](err); ok && errors.Is(err, fs.ErrPermission) {
		e.Mend = "instances of another user may run here: run this as that user, or as root"
	}
	return admin.NewClient(f.Path), err
}

// systemSockets is the folder in which system services have their sockets.
const systemSockets = "/run/interlok-ha"

// instancesWith returns the instances below root that may have been started with the given settings.
func instancesWith(root string, s *config.Settings) ([]admin.Found, error) {
	found, err := admin.FindAll(root, s.Cluster, s.Name)
	if len(found) == 0 && s.Shown("failover.name").Origin == "default" { // the instance may have been given --name
		return admin.FindAll(root, s.Cluster, "")
	}
	return found, err
}

// socketRoot returns the folder that holds the sockets of all clusters; see config.SocketRoot.
func (a *app) socketRoot(cluster string) string {
	return config.SocketRoot(a.environ, os.Geteuid(), os.TempDir(), func(dir string) bool {
		// The cluster's subfolder is enough, because the unit interlok-ha@.service may write only there.
		return config.CanCreate(dir) || config.CanCreate(config.SocketDir(dir, cluster))
	})
}

// clientRoot returns the folder in which to look for running instances. It prefers the current user's socket
// folder, and falls back to /run/interlok-ha, where system services have their sockets.
func (a *app) clientRoot() string {
	if dir := a.getenv("XDG_RUNTIME_DIR"); dir != "" && !strings.HasPrefix(dir, "/run/user/") {
		return a.socketRoot("")
	}
	return firstInUse(a.socketRoot(""), systemSockets)
}

// firstInUse returns the first of roots that contains the socket of a live instance, or roots[0] if none
// does. An unreadable folder counts as in use, because another user's instances may be running there.
func firstInUse(roots ...string) string {
	for _, root := range roots {
		if found, err := admin.FindAll(root, "", ""); len(found) > 0 || errors.Is(err, fs.ErrPermission) {
			return root
		}
	}
	return roots[0]
}
