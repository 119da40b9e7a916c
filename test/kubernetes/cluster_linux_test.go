package kubernetes

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/test/lab"
)

var nodes = flag.Bool("nodes", false, "start a Kubernetes cluster, which takes minutes")

// patience bounds what Kubernetes may do late on a busy machine.
const patience = 5 * time.Minute

// controlAddress is the address at which pods reach the servers of a test.
const controlAddress = "192.0.2.100"

// cluster is a Kubernetes cluster, with a clone of the manifests in which a user types the guides.
type cluster struct {
	t          *testing.T
	dir        string // $CLUSTER of the scripts
	namespaces string // $NAMESPACES of the scripts
	scripts    string // the folder of cluster.sh and image.sh
}

// startCluster starts the nodes. It first builds the image, because that downloads packages.
func startCluster(t *testing.T, image string) *cluster {
	if !*nodes {
		t.Skip("this needs -nodes")
	}
	t.Parallel()
	// The paths of sockets are short, and other users have to enter the folder.
	dir := must(os.MkdirTemp("", "ilha-kube"))
	c := &cluster{t: t, dir: dir, namespaces: lab.Namespaces(), scripts: must(os.Getwd())}
	t.Cleanup(func() { check(os.RemoveAll(c.dir)) })
	check(os.Chmod(c.dir, 0o755))
	check(os.CopyFS(filepath.Join(c.dir, "clone", "packaging"), os.DirFS("../../packaging")))
	c.script("image.sh", "pause:1")
	c.script("image.sh", image)
	t.Cleanup(func() { c.script("cluster.sh", "down") })
	c.script("cluster.sh", "up")
	t.Cleanup(func() {
		if t.Failed() {
			report, _ := c.try(`kubectl get pods -o wide; kubectl events | tail -n 30
				for pod in $(kubectl get pods -o name); do
					echo "== $pod"; kubectl logs $pod | grep -v ' HTTP/1.1' | tail -n 40
					kubectl exec $pod -- interlok-ha status || true
				done`)
			t.Log(report)
		}
	})
	return c
}

func (c *cluster) command(args ...string) *exec.Cmd {
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Dir = filepath.Join(c.dir, "clone")
	cmd.Env = append(os.Environ(), "CLUSTER="+c.dir, "NAMESPACES="+c.namespaces, "SCRIPTS="+c.scripts,
		"KUBECONFIG="+c.dir+"/kubeconfig", "KUBECACHEDIR="+c.dir+"/cache", "no_proxy="+controlAddress)
	return cmd
}

func (c *cluster) script(name string, args ...string) {
	c.t.Helper()
	cmd := c.command(append([]string{"bash", filepath.Join(c.scripts, name)}, args...)...)
	if out, err := cmd.CombinedOutput(); err != nil {
		c.t.Fatalf("%s %v: %v\n%s", name, args, err, out)
	}
}

// standIns replace `docker build -t IMAGE …` and `kind load docker-image IMAGE`.
const standIns = `docker() { bash "$SCRIPTS/image.sh" "$3"; }
	kind() { bash "$SCRIPTS/cluster.sh" load "$CLUSTER/${3%:*}.tar"; }
	`

// try runs a user's commands in the clone, until one fails.
func (c *cluster) try(commands string) (string, error) {
	out, err := c.command("timeout", fmt.Sprint(2*patience.Seconds()), "nsenter", "--net="+c.network(),
		"bash", "-eo", "pipefail", "-c", standIns+commands).CombinedOutput()
	return strings.TrimSpace(string(out)), err
}

// do runs commands that must succeed, and returns their output.
func (c *cluster) do(format string, args ...any) string {
	c.t.Helper()
	commands := fmt.Sprintf(format, args...)
	out, err := c.try(commands)
	if err != nil {
		c.t.Fatalf("%s: %v\n%s", commands, err, out)
	}
	return out
}

var shellBlock = regexp.MustCompile("(?s)```sh\n(.*?)```")

// follow runs the commands under a heading of a guide.
func (c *cluster) follow(page, heading string) {
	c.t.Helper()
	_, section, _ := strings.Cut(string(must(os.ReadFile("../../docs/"+page))), "\n## "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n## ")
	blocks := shellBlock.FindAllStringSubmatch(section, -1)
	if len(blocks) == 0 {
		c.t.Fatalf("%s has no commands under %q", page, heading)
	}
	var commands string
	for _, block := range blocks {
		commands += block[1]
	}
	c.do("%s", commands)
}

// await polls until the condition holds. Each look starts programs, so it looks only once a second.
func (c *cluster) await(what string, holds func() bool) {
	c.t.Helper()
	for deadline := time.Now().Add(patience); !holds(); time.Sleep(time.Second) {
		if time.Now().After(deadline) {
			c.t.Fatalf("waited %v until %s", patience, what)
		}
	}
}

// awaitGreen waits until the pods of a StatefulSet are ready, and no instance has a problem.
func (c *cluster) awaitGreen(set string, pods int) {
	c.t.Helper()
	c.await(set+" is green", func() bool {
		_, err := c.try(fmt.Sprintf(`kubectl rollout status statefulset/%s --timeout=10s
			for n in $(seq 0 %d); do kubectl exec %[1]s-$n -- interlok-ha status --exit-code; done`, set, pods-1))
		return err == nil
	})
}

// master returns the pod that is master of a StatefulSet, and its node.
func (c *cluster) master(set string) (pod, node string) {
	c.t.Helper()
	var status admin.Status
	check(json.Unmarshal([]byte(c.do("kubectl exec %s-0 -- interlok-ha status -o json", set)), &status))
	if status.Master == nil {
		c.t.Fatalf("%s has no master", set)
	}
	return status.Master.Name, c.do("kubectl get pod %s -o jsonpath={.spec.nodeName}", status.Master.Name)
}

func (c *cluster) network() string { return "/run/netns/" + c.namespaces + "-control" }

// inNetwork calls open while its thread is in the network of the control plane. The sockets that it opens stay there.
func inNetwork[T any](c *cluster, open func() (T, error)) (T, error) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	own, control := must(os.Open("/proc/thread-self/ns/net")), must(os.Open(c.network()))
	defer own.Close()
	defer control.Close()
	check(unix.Setns(int(control.Fd()), unix.CLONE_NEWNET))
	defer func() { check(unix.Setns(int(own.Fd()), unix.CLONE_NEWNET)) }()
	return open()
}

func (c *cluster) dial(ctx context.Context, network, address string) (net.Conn, error) {
	return inNetwork(c, func() (net.Conn, error) { return new(net.Dialer).DialContext(ctx, network, address) })
}

func (c *cluster) listen(network, address string) (net.Listener, error) {
	return inNetwork(c, func() (net.Listener, error) { return net.Listen(network, address) })
}

// every200ms calls place five times a second with 0, 1, 2 and so on. The function that it returns stops that,
// waits for the calls, and returns their number.
func every200ms(place func(n int)) (stop func() int) {
	stopped, count := make(chan struct{}), make(chan int)
	go func() {
		var calls sync.WaitGroup
		tick := time.NewTicker(200 * time.Millisecond)
		defer tick.Stop()
		for n := 0; ; n++ {
			select {
			case <-tick.C:
				calls.Go(func() { place(n) })
			case <-stopped:
				calls.Wait()
				count <- n
				return
			}
		}
	}()
	return sync.OnceValue(func() int {
		close(stopped)
		return <-count
	})
}
