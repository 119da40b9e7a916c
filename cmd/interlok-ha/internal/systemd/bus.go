// Package systemd runs units of systemd on the master only. [NewPlan] finds out what the units are, and whether
// the guarantee holds for them. [Setup] prepares them, and a [Driver] starts, follows and stops them.
//
// The guarantee has three parts. A unit starts only while the gate is open, a socket that exists on the master
// alone. All its processes lie in one slice, which the keeper kills. What no kill undoes, such as a mount, is
// stopped after the kill.
//
// The files bus*.go read from systemd, plan*.go examine and prepare the units, and driver*.go run them.
package systemd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/godbus/dbus/v5"
)

const (
	busName       = "org.freedesktop.systemd1"
	managerPath   = "/org/freedesktop/systemd1"
	propertiesAPI = "org.freedesktop.DBus.Properties"
	// privateSocket is where root reaches systemd on a machine without a system bus.
	privateSocket = "unix:path=/run/systemd/private"
	// callTimeout is the default of systemd's own clients.
	callTimeout = 25 * time.Second
)

// Bus is a connection to systemd; see org.freedesktop.systemd1(5).
//
// Calls and signals share one connection, on which systemd's messages arrive in order. So when a call returns, all
// signals that systemd sent before its answer are already in the channel of signals.
type Bus struct {
	conn *dbus.Conn
	// direct is true if the connection goes to systemd itself, which then sends all signals without a subscription.
	direct  bool
	signals chan *dbus.Signal
	watched map[dbus.ObjectPath]string // watched has the names of the units whose signals arrive.

	// requests times each start and stop. It may be nil.
	requests *requestTimer
}

// Connect connects to systemd over the system bus. If that bus cannot be reached, root uses systemd's private socket,
// unless the environment names a bus.
func Connect() (*Bus, error) {
	b := &Bus{signals: make(chan *dbus.Signal, 4096), watched: map[dbus.ObjectPath]string{}}
	var err error
	b.conn, err = dbus.SystemBusPrivate()
	if err != nil && os.Geteuid() == 0 && os.Getenv("DBUS_SYSTEM_BUS_ADDRESS") == "" {
		b.direct = true
		b.conn, err = dbus.Dial(privateSocket)
	}
	if err == nil {
		err = b.authenticate()
	}
	if err != nil {
		return nil, fmt.Errorf("cannot connect to systemd: %w", err)
	}

	b.conn.Signal(b.signals)
	return b, nil
}

// authenticate logs the connection in, and closes it if that fails or takes too long.
func (b *Bus) authenticate() error {
	defer time.AfterFunc(callTimeout, b.Close).Stop()
	err := b.conn.Auth([]dbus.Auth{dbus.AuthExternal(strconv.Itoa(os.Geteuid()))})
	if err == nil && !b.direct {
		err = b.conn.Hello()
	}

	// On the private socket, systemd may read the first call together with the end of the authentication. It then does
	// not process that call until more data arrives. So pings are sent until one is answered.
	for answered := !b.direct; err == nil && !answered; {
		ctx, cancel := context.WithTimeout(context.Background(), 50*time.Millisecond)
		err = b.call(ctx, managerPath, "org.freedesktop.DBus.Peer.Ping").Err
		answered = ctx.Err() == nil
		if !answered {
			err = nil
		}
		cancel()
	}

	if err != nil {
		b.Close()
	}
	return err
}

// Close closes the connection.
func (b *Bus) Close() { _ = b.conn.Close() }

// call calls a method of one of systemd's objects, and waits at most callTimeout for the answer.
func (b *Bus) call(ctx context.Context, path dbus.ObjectPath, method string, args ...any) *dbus.Call {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	return b.conn.Object(busName, path).CallWithContext(ctx, method, 0, args...)
}

// callManager calls a method of systemd's Manager interface. It times the requests that start or stop a unit.
func (b *Bus) callManager(ctx context.Context, method string, args ...any) *dbus.Call {
	if b.requests != nil && (method == "StartUnit" || method == "StopUnit") {
		b.requests.begin()
		defer b.requests.end()
	}
	return b.call(ctx, managerPath, busName+".Manager."+method, args...)
}

// managerProperty returns a property of systemd itself, or the zero value if this version does not have it.
func managerProperty[T any](ctx context.Context, b *Bus, name string) (value T) {
	_ = b.call(ctx, managerPath, propertiesAPI+".Get", busName+".Manager", name).Store(&value)
	return value
}

func (b *Bus) isShuttingDown(ctx context.Context) bool {
	return managerProperty[string](ctx, b, "SystemState") == "stopping"
}

// serviceProperty returns a property of a service, or the zero value if systemd does not answer.
func serviceProperty[T any](ctx context.Context, b *Bus, unit, name string) (value T) {
	_ = b.call(ctx, pathOf(unit), propertiesAPI+".Get", busName+".Service", name).Store(&value)
	return value
}

// denials are the errors that systemd returns if polkit refuses a request, or cannot be consulted about it.
var denials = []string{
	"org.freedesktop.DBus.Error.AccessDenied",
	"org.freedesktop.DBus.Error.InteractiveAuthorizationRequired",
	busName + ".UnitMasked",
}

// checkPermission returns an error if this process is certainly not allowed to start and stop a unit. A slow answer
// does not count as a denial.
//
// The check is a request that changes nothing: a stop in the mode "isolate", which is valid only for a start. systemd
// consults polkit first, and only then rejects the mode.
func (b *Bus) checkPermission(ctx context.Context, unit string) error {
	err := b.callManager(ctx, "StopUnit", unit, "isolate").Err
	if e, ok := errors.AsType[dbus.Error](err); ok && slices.Contains(denials, e.Name) {
		return err
	}
	return nil
}

// Reload makes systemd read its unit files again.
func (b *Bus) Reload(ctx context.Context) error {
	if err := b.callManager(ctx, "Reload").Err; err != nil {
		return fmt.Errorf("cannot reload systemd: %w", err)
	}
	return nil
}

// pathOf returns the D-Bus object path of a unit, escaped as by sd_bus_path_encode(3).
func pathOf(unit string) dbus.ObjectPath {
	var label strings.Builder
	for i, c := range []byte(unit) {
		if isLetter(c) || (i > 0 && isDigit(c)) {
			label.WriteByte(c)
		} else {
			fmt.Fprintf(&label, "_%02x", c)
		}
	}
	return dbus.ObjectPath(managerPath + "/unit/" + label.String())
}

func isLetter(c byte) bool { return ('a' <= c && c <= 'z') || ('A' <= c && c <= 'Z') }

func isDigit(c byte) bool { return '0' <= c && c <= '9' }

// properties has the properties of a unit by their names.
type properties map[string]dbus.Variant

// get returns a property, or the zero value if the unit does not have it.
func get[T any](p properties, name string) (value T) {
	if v, ok := p[name]; ok {
		_ = dbus.Store([]any{v.Value()}, &value) // the types of systemd's interface do not change
	}
	return value
}

// words returns the elements of the named properties, each of which is a list of strings, as one list.
func (p properties) words(names ...string) (all []string) {
	for _, name := range names {
		all = append(all, get[[]string](p, name)...)
	}
	return all
}

// properties returns all properties of a unit. systemd loads the unit for that.
func (b *Bus) properties(ctx context.Context, unit string) (p properties, err error) {
	if err := b.call(ctx, pathOf(unit), propertiesAPI+".GetAll", "").Store(&p); err != nil {
		return nil, fmt.Errorf("cannot read %s from systemd: %w", unit, err)
	}
	return p, nil
}

// state is what a unit is doing. The zero value stands for a unit that systemd has unloaded, which is inactive.
type state struct {
	active, sub string // ActiveState and SubState
	job         string // type of the pending job, such as "start", or ""
}

// isInactive reports whether the unit neither runs nor is on its way up or down.
func (s state) isInactive() bool {
	return s.active == "" || s.active == "inactive" || s.active == "failed"
}

// states returns the present state of the members.
func (b *Bus) states(ctx context.Context, members []Member) (map[string]state, error) {
	var rows []struct {
		Name, Description, Load, Active, Sub, Followed string

		Path    dbus.ObjectPath
		JobID   uint32
		Job     string
		JobPath dbus.ObjectPath
	}

	if err := b.callManager(ctx, "ListUnitsByPatterns", []string{}, Names(members)).Store(&rows); err != nil {
		return nil, fmt.Errorf("cannot get the state of the units from systemd: %w", err)
	}

	states := map[string]state{}
	for _, r := range rows {
		states[r.Name] = state{active: r.Active, sub: r.Sub, job: r.Job}
	}
	return states, nil
}

// watch subscribes to systemd's signals about state changes of the given units. A direct connection to systemd receives
// all signals, so it needs no match rule for each unit.
func (b *Bus) watch(ctx context.Context, members []Member) (err error) {
	if len(b.watched) == 0 {
		err = b.callManager(ctx, "Subscribe").Err
	}

	for _, m := range members {
		path := pathOf(m.Name)
		if err == nil && b.watched[path] == "" && !b.direct {
			err = b.conn.AddMatchSignalContext(ctx, dbus.WithMatchSender(busName), dbus.WithMatchObjectPath(path),
				dbus.WithMatchInterface(propertiesAPI), dbus.WithMatchArg(0, busName+".Unit"))
		}
		b.watched[path] = m.Name
	}

	if err != nil {
		b.Close() // the next connection subscribes to all of them again
		return fmt.Errorf("cannot subscribe to the events of systemd: %w", err)
	}
	return nil
}

// jobProperty is the property Job of a unit. Its ID is 0 if no start or stop is pending.
type jobProperty struct {
	ID   uint32
	Path dbus.ObjectPath
}

// decodeChange returns the name and the new state of the watched unit that a signal is about. The name is empty for any
// other signal.
func (b *Bus) decodeChange(signal *dbus.Signal) (unit string, s state) {
	var api string
	var changed properties
	var invalidated []string
	if signal == nil || dbus.Store(signal.Body, &api, &changed, &invalidated) != nil || api != busName+".Unit" {
		return "", s
	}

	s = state{active: get[string](changed, "ActiveState"), sub: get[string](changed, "SubState")}
	if get[jobProperty](changed, "Job").ID != 0 {
		s.job = "unknown" // a signal does not have the type
	}
	return b.watched[signal.Path], s
}
