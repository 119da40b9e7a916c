package adapters

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"
	saslplain "github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/interlok-ha/interlok-ha/test/lab"
	"github.com/interlok-ha/interlok-ha/test/system"
)

const partitions = 3

// kafkaCluster is kfake, or with -full the real Kafka.
type kafkaCluster struct {
	addresses []string
	// pids has the processes of real brokers, whose ids count from 0.
	pids []int
	// hasLogins says that the brokers require SASL. The user operator may do everything, and shop what ACLs permit.
	hasLogins bool
}

// as returns the options of a user's client.
func (c *kafkaCluster) as(user string, more ...kgo.Opt) []kgo.Opt {
	opts := []kgo.Opt{kgo.SeedBrokers(c.addresses...)}
	if c.hasLogins {
		opts = append(opts, kgo.SASL(saslplain.Auth{User: user, Pass: password}.AsMechanism()))
	}
	return append(opts, more...)
}

// startKafka starts brokers with the topic "orders".
func startKafka(t *testing.T, brokers int, hasLogins bool) *kafkaCluster {
	c := &kafkaCluster{hasLogins: hasLogins}
	if lab.Full() {
		c.startReal(t, brokers)
	} else {
		c.startFake(t, brokers)
	}
	admin := must(kadm.NewOptClient(c.as("operator")...))
	defer admin.Close()
	lab.Wait(t, "all brokers have registered", 3*patience, func() bool {
		cluster, err := admin.BrokerMetadata(t.Context())
		return err == nil && len(cluster.Brokers) == brokers
	})
	_, err := admin.CreateTopic(t.Context(), partitions, int16(brokers), nil, "orders")
	check(t, err)
	return c
}

func (c *kafkaCluster) startFake(t *testing.T, brokers int) {
	// Kafka 3 commits by the name of a topic, and the night covers Kafka 4.
	opts := []kfake.Opt{kfake.NumBrokers(brokers), kfake.MaxVersions(kversion.V3_9_0())}
	if c.hasLogins {
		opts = append(opts, kfake.EnableSASL(), kfake.EnableACLs())
		opts = append(opts, kfake.Superuser("PLAIN", "operator", password), kfake.User("PLAIN", "shop", password))
	}
	fake, err := kfake.NewCluster(opts...)
	check(t, err)
	t.Cleanup(fake.Close)
	c.addresses = fake.ListenAddrs()
}

// startReal makes the first broker the only controller, so that the brokers can start one after another.
func (c *kafkaCluster) startReal(t *testing.T, brokers int) {
	dir, controller := t.TempDir(), system.FreeAddr(t)
	command(t, exec.Command("mvn", "--quiet", "--batch-mode", "--file", "testdata/kafka/pom.xml",
		"org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy-dependencies", "-DoutputDirectory="+dir+"/lib"))
	hosts := filepath.Join(dir, "hosts") // otherwise Java would look up the machine's name in the DNS
	check(t, os.WriteFile(hosts, []byte("127.0.0.1 localhost "+must(os.Hostname())), 0o600))
	java := func(args ...string) *exec.Cmd {
		options := []string{"-Xmx320m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-Djdk.net.hosts.file=" + hosts}
		return exec.Command("java", append(append(options, "-cp", dir+"/lib/*"), args...)...)
	}
	for id := range brokers {
		address, data := system.FreeAddr(t), filepath.Join(dir, fmt.Sprint(id))
		roles, listeners, protocol := "broker", "CLIENTS://"+address+",BROKERS://"+system.FreeAddr(t), "PLAINTEXT"
		if id == 0 {
			roles, listeners = "broker,controller", listeners+",CONTROLLER://"+controller
		}
		if c.hasLogins {
			protocol = "SASL_PLAINTEXT"
		}
		values := strings.NewReplacer(
			"$ID", fmt.Sprint(id),
			"$ROLES", roles,
			"$LISTENERS", listeners,
			"$PROTOCOL", protocol,
			"$CONTROLLER", controller,
			"$DATA", data,
			"$REPLICAS", fmt.Sprint(brokers),
			"$PASSWORD", password,
		)
		settings, template := data+".properties", must(os.ReadFile("testdata/kafka/server.properties"))
		check(t, os.WriteFile(settings, []byte(values.Replace(string(template))), 0o600))
		command(t, java("kafka.tools.StorageTool", "format", "-t", "aW50ZXJsb2staGEtdGVzdA", "-c", settings))
		broker := java("kafka.Kafka", settings)
		daemon(t, broker, address)
		c.addresses, c.pids = append(c.addresses, address), append(c.pids, broker.Process.Pid)
	}
}
