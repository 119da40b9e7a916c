package instance

import (
	"context"
	"errors"
	"io"
	"net/netip"
	"os"
	"slices"
	"strings"

	"github.com/rs/zerolog"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/host/userdir"
	"github.com/interlok-ha/interlok-ha/internal/service/workload"
	"github.com/interlok-ha/interlok-ha/internal/setting"
	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/witness"
)

// Config describes an instance. [Run] and [Open] accept the zero value: the instance then has the default
// settings and writes no log.
type Config struct {
	// File is the path of a file with settings, such as bootstrap.properties; it may be empty. Set has
	// more settings as KEY=VALUE, which take precedence over the file.
	File string
	Set  []string
	// Environ is the environment, in the form of os.Environ. Settings are read from its INTERLOK_HA_*
	// variables, and variables such as HOME decide where state and sockets are kept. Commands that the
	// instance starts inherit the environment, except for secret settings. For Run and Open, nil means an
	// environment with only HOME.
	Environ []string
	// Settings holds an already loaded configuration. If it is not nil, File, Set and the settings in
	// Environ are ignored. [New] requires this field.
	Settings *config.Settings
	// Plugins are additional receivers of hook events, by name. A plugin is used if the setting
	// com.adaptris.profiler.plugin.factory names it.
	Plugins map[string]profiler.Plugin
	// Witness is a store that has one vote in elections. It replaces the store in failover.witness.
	Witness witness.Store
	// Log is the instance's logger. A writer that blocks would delay the heartbeats, so wrap it in a
	// [LogWriter]. Set LogDropped to [LogWriter.Dropped] to count dropped lines in the metrics.
	Log        zerolog.Logger
	LogDropped func() uint64
	// Keeper starts a helper process from the same binary. If this instance crashes, the helper notifies the
	// peers at once. Without the helper, the peers notice a crash only by the missing heartbeats.
	Keeper bool
	// Reload is a channel. Each value received from it makes the instance reread the cluster's key file and
	// the HTTP API's token file. `interlok-ha run` sends a value at SIGHUP.
	Reload <-chan os.Signal
	// SocketPath is the path of the Unix socket of the API. If it is empty, Run and Open choose the path at
	// which the command interlok-ha looks.
	SocketPath string
	// Abort is called if the work does not return in time after mastership has ended. Abort has to end the
	// process, because nothing else stops the work. If Abort is nil, the process prints the reason and
	// exits with status 70.
	Abort func(why string)
	// Version is the version of this program. The status and the metrics show it.
	Version string
	// Maps and Greeting are for package ha. Maps configures its replicated maps, and Greeting is a text that the caches
	// of a master and its slaves exchange. See [cache.Config].
	Maps     *cache.Maps
	Greeting string
	// CacheOnly is for package ha too. It reports whether the program has nothing for a master to do, so that a peer
	// without work may be master in its place.
	CacheOnly func() bool

	// Command and Work say what to run while this instance is master: a program or a function. Set at most
	// one of them. These and all later fields are only for callers of [New].
	Command []string
	Work    func(ctx context.Context, m *Master) error
	// Cgroup is a control group in which another program, such as Docker, runs processes for Command. Those
	// processes are killed together with Command. Only the program interlok-ha sets it.
	Cgroup workload.Cgroup
	// Units runs units of systemd while Command runs. Only the program interlok-ha sets it.
	Units unitDriver
	// Rehearse lets each handler begin again after its effects, as in a takeover. That is not for production, so only
	// the subcommand dev sets it.
	Rehearse bool
	// Stdin, Stdout and Stderr are passed to Command if they are files.
	Stdin          io.Reader
	Stdout, Stderr io.Writer
	// Now is a channel for an immediate shutdown. Closing it stops the instance without a handover, and
	// without notifying the peers.
	Now <-chan struct{}
	// Forward is a channel of signals. The instance sends each signal that it reads from the channel to the
	// process of Command.
	Forward <-chan os.Signal
	// Drop discards packets as if the network had lost them. Only the demo sets it.
	Drop func(from netip.AddrPort, p *heartbeat.Packet) bool
}

// Run takes part in the cluster until ctx ends, and calls the work function each time this instance becomes
// master. The function's context is cancelled when mastership ends. The function must then return in time, or
// Run calls Config.Abort. The limit is failover.workload.stop.timeout in a planned handover, and otherwise
// failover.workload.fence.timeout.
//
// If the function returns while this instance is master, failover.workload.restart decides what follows. By
// default, Run calls the function again if it returned an error. If it returned nil, Run hands mastership
// over and returns nil. A panic in the function ends the process, and another instance takes over.
//
// When ctx ends, Run waits until the function has returned, hands mastership over, and returns nil.
func Run(ctx context.Context, cfg Config, work func(ctx context.Context, m *Master) error) error {
	n, err := Open(cfg, work)
	if err != nil {
		return err
	}
	return n.Run(ctx)
}

// Open creates an instance like [Run], but does not start it: call [Node.Run] next. It is for programs that
// also use the methods of [Node].
func Open(cfg Config, work func(ctx context.Context, m *Master) error) (_ *Node, err error) {
	defer func() {
		faults, _ := errors.AsType[config.Faults](err)
		for i, f := range faults {
			// Errors about Config.Set name the flag --set as their place, but a Go program has no such flag.
			faults[i].Place = strings.Replace(f.Place, "--set", "Config.Set", 1)
		}
	}()

	if work == nil {
		return nil, errors.New("node: no function to run is configured")
	}
	if err := cfg.fillDefaults(); err != nil {
		return nil, err
	}

	for _, warning := range cfg.Settings.Warnings {
		cfg.Log.Warn().Msg(warning.String())
	}

	cfg.Work = work
	cfg.Stderr = os.Stderr
	return New(cfg)
}

// fillDefaults fills in defaults for Environ, Settings and SocketPath.
func (c *Config) fillDefaults() (err error) {
	if home, err := os.UserHomeDir(); c.Environ == nil && err == nil {
		c.Environ = []string{"HOME=" + home}
	}

	if c.Settings == nil {
		host, _ := os.Hostname() // if the host name is not known, Load requires the setting failover.name
		c.Settings, err = config.Load(config.Source{
			File:     c.File,
			Environ:  c.Environ,
			Sets:     c.Set,
			Hostname: host,
			Root:     os.Geteuid() == 0,
			Home:     config.Home,
		})
	}

	if err == nil && c.SocketPath == "" {
		root := userdir.SocketRoot(c.Environ, os.Geteuid(), os.TempDir(), userdir.CanCreate)
		c.SocketPath, err = userdir.SocketPath(root, c.Settings.Cluster, c.Settings.Name)
	}
	return err
}

// withoutSecrets removes secret settings from an environment, because COMMAND does not need the cluster's
// key. It also removes systemd's notification and watchdog variables, which are meant for this process only.
func withoutSecrets(environ []string) []string {
	keys := config.Keys()
	return slices.DeleteFunc(slices.Clone(environ), func(variable string) bool {
		name, _, _ := strings.Cut(variable, "=")
		return name == "NOTIFY_SOCKET" || strings.HasPrefix(name, "WATCHDOG_") ||
			slices.ContainsFunc(keys, func(k setting.Key) bool { return k.Secret && k.Env == name })
	})
}
