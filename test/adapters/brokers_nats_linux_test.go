package adapters

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	natsd "github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/interlok-ha/interlok-ha/test/lab"
	"github.com/interlok-ha/interlok-ha/test/system"
)

// natsWord makes the test's program a server of NATS, so that a test can kill or freeze it.
const natsWord = "nats-server"

func serveNATS(settings string) {
	server := must(natsd.NewServer(must(natsd.ProcessConfigFile(settings))))
	server.ConfigureLogger()
	server.Start()
	server.WaitForShutdown()
}

// leastPermissions are the subjects to which the manual says that a consumer has to publish.
var leastPermissions = []string{
	"$JS.API.CONSUMER.INFO.*.shop",
	"$JS.API.CONSUMER.CREATE.*.shop",
	"$JS.API.CONSUMER.CREATE.*.shop.>",
	"$JS.API.CONSUMER.MSG.NEXT.*.shop",
	"$JS.API.STREAM.INFO.*",
	"$JS.ACK.>",
}

// natsCluster has servers with JetStream. A client without a login may do everything, and the user shop the least.
type natsCluster struct {
	t        *testing.T
	dir, url string
	// pids has the process of each server by its address, which is also its name.
	pids map[string]int
	// monitors has the address at which each server describes its own state over HTTP.
	monitors []string
}

// startNATS starts the servers. withheld is as for setLogin.
func startNATS(t *testing.T, servers int, withheld string) *natsCluster {
	c := &natsCluster{t: t, dir: t.TempDir(), pids: map[string]int{}}
	c.setLogin(password, withheld)
	var routes, urls []string
	for range servers {
		routes = append(routes, system.FreeAddr(t))
	}
	for i, route := range routes {
		address, dir := system.FreeAddr(t), filepath.Join(c.dir, fmt.Sprint(i))
		text := fmt.Sprintf("server_name: %q\nlisten: %[1]q\njetstream {store_dir: %q}\ninclude users\n", address, dir)
		c.monitors = append(c.monitors, system.FreeAddr(t))
		text += fmt.Sprintf("http: %q\n", c.monitors[i])
		if servers > 1 {
			all := strings.Join(routes, ", nats://")
			text += fmt.Sprintf("cluster {name: shop, listen: %q, routes: [nats://%s]}\n", route, all)
		}
		check(t, os.WriteFile(dir+".conf", []byte(text), 0o600))
		server := exec.Command(os.Args[0], natsWord, dir+".conf")
		daemon(t, server, address)
		c.pids[address], urls = server.Process.Pid, append(urls, "nats://"+address)
	}
	c.url = strings.Join(urls, ",")
	js := c.connect(t)
	lab.Wait(t, "all servers take part in JetStream", patience, func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, err := js.CreateStream(ctx, jetstream.StreamConfig{Name: "probe", Replicas: servers})
		return err == nil
	})
	return c
}

// connect returns the operator's client.
func (c *natsCluster) connect(t *testing.T) jetstream.JetStream {
	conn, err := nats.Connect(c.url, nats.Timeout(patience))
	check(t, err)
	t.Cleanup(conn.Close)
	return must(jetstream.New(conn, jetstream.WithDefaultTimeout(patience)))
}

// lastStored returns the sequence number of the last message in one server's replica of a stream. It is zero if that
// server has no replica yet.
func lastStored(t *testing.T, monitor, stream string) uint64 {
	client := http.Client{Timeout: patience}
	response, err := client.Get("http://" + monitor + "/jsz?streams=true")
	check(t, err)
	defer response.Body.Close()

	var server natsd.JSInfo
	check(t, json.NewDecoder(response.Body).Decode(&server))

	for _, account := range server.AccountDetails {
		for _, replica := range account.Streams {
			if replica.Name == stream {
				return replica.State.LastSeq
			}
		}
	}
	return 0
}

// setLogin sets the password of the user shop, and withholds the permissions with a prefix, unless that is empty.
func (c *natsCluster) setLogin(password, withheld string) {
	list := func(subjects ...string) string {
		isWithheld := func(subject string) bool { return withheld != "" && strings.HasPrefix(subject, withheld) }
		return `["` + strings.Join(slices.DeleteFunc(slices.Clone(subjects), isWithheld), `", "`) + `"]`
	}
	check(c.t, os.WriteFile(filepath.Join(c.dir, "users"), fmt.Appendf(nil, `
no_auth_user: operator
authorization {timeout: 30, users: [
	{user: operator, password: unused}
	{user: shop, password: %q, permissions: {publish: %s, subscribe: %s}}
]}
`, password, list(leastPermissions...), list("_INBOX.>", "unused")), 0o600))
	for _, pid := range c.pids {
		check(c.t, syscall.Kill(pid, syscall.SIGHUP))
	}
}
