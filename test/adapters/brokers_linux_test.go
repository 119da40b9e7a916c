package adapters

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	natsd "github.com/nats-io/nats-server/v2/server"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/interlok-ha/interlok-ha/test/lab"
	"github.com/interlok-ha/interlok-ha/test/system"
)

const partitions = 3

// startKafka starts a broker with the topic "orders", and returns its address.
func startKafka(t *testing.T) string {
	if !lab.Full() {
		version := kfake.MaxVersions(kversion.V3_9_0()) // like the real one, it commits by the name of a topic
		fake, err := kfake.NewCluster(version, kfake.NumBrokers(1), kfake.SeedTopics(partitions, "orders"))
		check(t, err)
		t.Cleanup(fake.Close)
		return fake.ListenAddrs()[0]
	}
	dir := t.TempDir()
	command(t, exec.Command("mvn", "--quiet", "--batch-mode", "--file", "testdata/kafka/pom.xml",
		"org.apache.maven.plugins:maven-dependency-plugin:3.8.1:copy-dependencies", "-DoutputDirectory="+dir+"/lib"))
	address, controller := system.FreeAddr(t), system.FreeAddr(t)
	settings := filepath.Join(dir, "server.properties")
	check(t, os.WriteFile(settings, fmt.Appendf(nil, `
process.roles=broker,controller
node.id=1
listeners=PLAINTEXT://%[1]s,CONTROLLER://%[2]s
advertised.listeners=PLAINTEXT://%[1]s
controller.listener.names=CONTROLLER
controller.quorum.voters=1@%[2]s
log.dirs=%[3]s/data
offsets.topic.replication.factor=1
offsets.topic.num.partitions=1
transaction.state.log.replication.factor=1
transaction.state.log.min.isr=1
transaction.state.log.num.partitions=1
`, address, controller, dir), 0o600))
	java := func(args ...string) *exec.Cmd {
		options := []string{"-Xmx512m", "-XX:TieredStopAtLevel=1", "-cp", dir + "/lib/*"}
		return exec.Command("java", append(options, args...)...)
	}
	command(t, java("kafka.tools.StorageTool", "format", "-t", "aW50ZXJsb2staGEtdGVzdA", "-c", settings))
	daemon(t, java("kafka.Kafka", settings), address)
	admin, err := kadm.NewOptClient(kgo.SeedBrokers(address))
	check(t, err)
	defer admin.Close()
	_, err = admin.CreateTopic(t.Context(), partitions, 1, nil, "orders")
	check(t, err)
	return address
}

// startNATS starts a server with JetStream in this process, and returns its URL.
func startNATS(t *testing.T) string {
	s, err := natsd.NewServer(&natsd.Options{
		Host:      "127.0.0.1",
		Port:      natsd.RANDOM_PORT,
		JetStream: true,
		StoreDir:  t.TempDir(),
		NoSigs:    true,
	})
	check(t, err)
	s.Start()
	t.Cleanup(s.Shutdown)
	if !s.ReadyForConnections(patience) {
		t.Fatal("nats-server does not start")
	}
	return s.ClientURL()
}

// startRabbitMQ starts Debian's RabbitMQ with folders and ports of its own, all on loopback, and returns its URL.
func startRabbitMQ(t *testing.T) string {
	dir, port, names := t.TempDir(), fmt.Sprint(system.FreePort(t)), fmt.Sprint(system.FreePort(t))
	daemon(t, exec.Command("epmd", "-address", "127.0.0.1", "-port", names), "127.0.0.1:"+names)
	server := exec.Command("/usr/lib/rabbitmq/bin/rabbitmq-server") // the one in PATH would change to the user rabbitmq
	server.Env = append(os.Environ(),
		"HOME="+dir,
		"ERL_EPMD_PORT="+names,
		"RABBITMQ_NODENAME=test@localhost",
		"RABBITMQ_NODE_IP_ADDRESS=127.0.0.1",
		"RABBITMQ_NODE_PORT="+port,
		fmt.Sprint("RABBITMQ_DIST_PORT=", system.FreePort(t)),
		"RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS=-start_epmd false -kernel inet_dist_use_interface {127,0,0,1}",
		"RABBITMQ_CONF_ENV_FILE="+dir+"/env",
		"RABBITMQ_CONFIG_FILE="+dir+"/rabbitmq",
		"RABBITMQ_ENABLED_PLUGINS_FILE="+dir+"/plugins",
		"RABBITMQ_MNESIA_BASE="+dir+"/data",
		"RABBITMQ_LOG_BASE="+dir+"/log",
	)
	daemon(t, server, "127.0.0.1:"+port)
	return "amqp://guest:guest@127.0.0.1:" + port
}

// daemon runs a server until the test ends, and waits until it listens.
func daemon(t *testing.T, cmd *exec.Cmd, address string) {
	t.Helper()
	out, err := os.Create(filepath.Join(t.TempDir(), "log"))
	check(t, err)
	defer out.Close()
	cmd.Stdout, cmd.Stderr = out, out
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	check(t, cmd.Start())
	t.Cleanup(func() {
		_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL)
		_ = cmd.Wait()
		if text, _ := os.ReadFile(out.Name()); t.Failed() {
			t.Logf("output of %s:\n%s", cmd.Path, text)
		}
	})
	lab.Wait(t, cmd.Path+" listens", 3*time.Minute, func() bool {
		if !lab.Alive(cmd.Process.Pid) {
			t.Fatalf("%s has ended", cmd.Path)
		}
		conn, err := net.Dial("tcp", address)
		return err == nil && conn.Close() == nil
	})
}

func command(t *testing.T, cmd *exec.Cmd) {
	t.Helper()
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v: %v\n%s", cmd, err, out)
	}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
