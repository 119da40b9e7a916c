package profiler

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/interlok-ha/interlok-ha/internal/message/stream"
)

// failoverFactory is an alias for "failover" in a list of plugins. It is the class name of the failover
// plugin of the Java product Interlok, so that plugin lists written for Interlok keep working.
const failoverFactory = "com.adaptris.failover.plugin.FailoverInterlokPluginFactory"

// PluginConfig is what a Factory receives to create a plugin.
type PluginConfig struct {
	Name  string            // name of the plugin in the list that was passed to Open; set by Open
	Log   func(string)      // writes a line to the log; may be nil
	Given map[string]Plugin // plugins that the caller has created, by name; Open prefers them to registered ones
}

// Factory creates a plugin.
type Factory func(PluginConfig) (Plugin, error)

var registry = struct {
	sync.Mutex
	factories map[string]Factory
}{factories: map[string]Factory{}}

// Register makes a plugin available to [Open] under its name, as sql.Register does for database drivers.
// It is meant for init functions. It returns an error if the name is taken.
func Register(name string, factory Factory) error {
	registry.Lock()
	defer registry.Unlock()

	if name == "" || factory == nil || strings.ContainsAny(name, ", \t\n") {
		return fmt.Errorf("profiler: cannot register plugin %q: "+
			"the name must not be empty or contain spaces or commas, and the factory must not be nil", name)
	}
	if _, taken := registry.factories[name]; taken {
		return fmt.Errorf("profiler: cannot register plugin %q: the name is taken", name)
	}

	registry.factories[name] = factory
	return nil
}

// UnknownError is the error for a plugin name that is neither registered nor in PluginConfig.Given.
type UnknownError struct {
	Name  string
	Known []string // names of all available plugins, sorted
}

// Error returns a text with the unknown name and all known names.
func (e *UnknownError) Error() string {
	return fmt.Sprintf("profiler: cannot open plugin %q: no such plugin; %s", e.Name, e.Instead())
}

// Instead is called by the instance, and programs do not need it. It returns a hint for the user that lists the
// available plugins. If the unknown plugin is "otel", the hint also says which package to import. For "failover" it
// says how to start an instance.
func (e *UnknownError) Instead() string {
	if e.Name == "failover" {
		return needsInstance
	}
	text := "known are " + strings.Join(e.Known, ", ")
	if e.Name == "otel" {
		text += "; otel is a module of its own: " +
			"a Go program has it that imports github.com/interlok-ha/interlok-ha/profiler/otel"
	}
	return text
}

// Check is called by the instance, and programs do not need it. It validates a comma-separated list of plugin names
// without creating the plugins. It returns an [*UnknownError] for the first name that is neither registered nor passed
// as a further argument.
func Check(names string, given ...string) error {
	for _, name := range split(names) {
		if _, err := lookUp(name, given); err != nil && !slices.Contains(given, name) {
			return err
		}
	}
	return nil
}

// lookUp returns the factory that is registered for name, or an UnknownError. The error lists the registered
// plugins and extraNames as alternatives.
func lookUp(name string, extraNames []string) (Factory, error) {
	registry.Lock()
	defer registry.Unlock()
	if factory := registry.factories[name]; factory != nil {
		return factory, nil
	}
	// The plugin failover is not in the registry, so that a program can register its own under that name.
	if stream.Socket() != "" {
		if name == "failover" {
			return openFailover, nil
		}
		extraNames = append(slices.Clip(extraNames), "failover")
	}

	known := slices.AppendSeq(slices.Clone(extraNames), maps.Keys(registry.factories))
	slices.Sort(known)
	return nil, &UnknownError{Name: name, Known: slices.Compact(known)}
}

// split returns the names in a comma-separated list of plugins, each once. It replaces failoverFactory by
// "failover".
func split(names string) []string {
	var list []string
	for name := range strings.SplitSeq(names, ",") {
		name = strings.TrimSpace(name)
		if name == failoverFactory {
			name = "failover"
		}
		if name != "" && !slices.Contains(list, name) {
			list = append(list, name)
		}
	}
	return list
}

// Open creates the plugins in a comma-separated list of names, each once and in that order. For an
// unknown name it returns an [*UnknownError].
//
// In a command of `interlok-ha run`, the name "failover" is known without being registered or given. That plugin
// connects the hooks with the instance, and logs its first failure with cfg.Log, or else to standard error.
func Open(names string, cfg PluginConfig) ([]Plugin, error) {
	var plugins []Plugin
	for _, name := range split(names) {
		pl := cfg.Given[name]
		if pl == nil {
			factory, err := lookUp(name, slices.Collect(maps.Keys(cfg.Given)))
			if err != nil {
				return nil, err
			}

			cfg.Name = name
			if pl, err = factory(cfg); err == nil && pl == nil {
				err = errors.New("the plugin's factory returned neither a plugin nor an error")
			}
			if err != nil {
				return nil, fmt.Errorf("profiler: cannot open plugin %q: %w", name, err)
			}
		}
		plugins = append(plugins, pl)
	}
	return plugins, nil
}
