package kubernetes

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
)

const partitions = 6

// carrier receives the orders of all shards.
type carrier struct {
	mu  sync.Mutex       // guards ids
	ids map[int][]string // the Message-Id of each delivery, by the number of the order
}

func (c *carrier) ServeHTTP(_ http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return // the sender has died
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	order := must(strconv.Atoi(string(body)))
	c.ids[order] = append(c.ids[order], r.Header.Get("Message-Id"))
}

// count returns how many orders have arrived, and how many deliveries were repeats. A repeat has to have the same id.
func (c *carrier) count(t *testing.T) (orders, repeats int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for order, ids := range c.ids {
		for _, id := range ids[1:] {
			if repeats++; id != ids[0] {
				t.Fatalf("order %d has arrived with the ids %q", order, ids)
			}
		}
	}
	return len(c.ids), repeats
}

// TestShardsOnNodes follows the README of the shards while orders come in, and cuts the power of a master's node.
// Its broker is franz-go's kfake.
func TestShardsOnNodes(t *testing.T) {
	c := startCluster(t, "consumer:1")
	listen := func(network, _ string) (net.Listener, error) { return c.listen(network, controlAddress+":9092") }
	topic := kfake.SeedTopics(partitions, "orders")
	broker := must(kfake.NewCluster(kfake.NumBrokers(1), topic, kfake.ListenFn(listen)))
	defer broker.Close()
	kafka := must(kgo.NewClient(kgo.SeedBrokers(broker.ListenAddrs()...), kgo.Dialer(c.dial),
		kgo.RecordPartitioner(kgo.ManualPartitioner())))
	defer kafka.Close()
	produce := func(order, partition int) {
		record := &kgo.Record{Topic: "orders", Partition: int32(partition), Value: fmt.Append(nil, order)}
		if err := kafka.ProduceSync(t.Context(), record).FirstErr(); err != nil {
			t.Error(err)
		}
	}
	received := &carrier{ids: map[int][]string{}}
	server := &http.Server{Handler: received}
	go func() { _ = server.Serve(must(c.listen("tcp", controlAddress+":8080"))) }()
	defer server.Close()
	awaitOrders := func(want int) (repeats int) {
		c.await(fmt.Sprint("the first ", want, " orders have arrived"), func() bool {
			var orders int
			orders, repeats = received.count(t)
			return orders >= want
		})
		return repeats
	}
	awaitGreen := func(shards int) {
		for n := range shards {
			c.awaitGreen(fmt.Sprintf("shard%d-orders", n), 3)
		}
	}

	c.do(`sed -i 's/kafka:9092/%s:9092/; s/carrier:8080/%[1]s:8080/' packaging/kubernetes-shards/consumer/*.yaml`,
		controlAddress)
	c.follow("../packaging/kubernetes-shards/README.md", "Start three shards")
	awaitGreen(3)
	stop := every200ms(func(n int) { produce(n, n%partitions) })
	defer stop()
	awaitOrders(3 * partitions)

	_, node := c.master("shard0-orders")
	c.script("cluster.sh", "off", node)
	orders := stop()
	for n := range partitions {
		produce(orders+n, n)
	}
	orders += partitions
	afterDeath := awaitOrders(orders)
	t.Logf("%d orders have arrived while %s is off, with %d repeats", orders, node, afterDeath)
	c.script("cluster.sh", "on", node)
	awaitGreen(3)

	first := orders
	stop = every200ms(func(n int) { produce(first+n, n%partitions) })
	defer stop()
	c.follow("../packaging/kubernetes-shards/README.md", "Add a shard")
	awaitGreen(4)
	orders += stop()
	awaitOrders(orders)

	// The new shard reads its whole partition again, and has to know every record, also those of the old shard.
	c.do("kubectl scale statefulset/shard3-orders --replicas=0; kubectl wait --for=delete pod -l app=shard3-orders")
	var beginning kadm.Offsets
	beginning.AddOffset("orders", 5, 0, -1)
	check(kadm.NewClient(kafka).CommitAllOffsets(t.Context(), "shop", beginning))
	produce(orders, 5)
	c.do("kubectl scale statefulset/shard3-orders --replicas=3")
	if repeats := awaitOrders(orders+1) - afterDeath; repeats > 0 {
		t.Errorf("%d orders were repeated when the partition moved", repeats)
	}
}
