package main

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
)

type settings struct {
	brokers      []string
	topic, group string

	// partitions is nil if the program reads all partitions, as the only member of the group.
	partitions []int32
	carrier    string
}

// readSettings reads the environment, and reports all its errors at once.
func readSettings(getenv func(string) string) (settings, error) {
	list := func(name string) []string { return strings.Fields(strings.ReplaceAll(getenv(name), ",", " ")) }
	cfg := settings{
		brokers: list("KAFKA_BROKERS"),
		topic:   cmp.Or(getenv("KAFKA_TOPIC"), "orders"),
		group:   cmp.Or(getenv("KAFKA_GROUP"), "shop"),
		carrier: getenv("CARRIER_URL"),
	}

	var errs []error
	if len(cfg.brokers) == 0 {
		errs = append(errs, errors.New("set KAFKA_BROKERS to a list such as kafka-1:9092,kafka-2:9092"))
	}
	if !isHTTPURL(cfg.carrier) {
		errs = append(errs, errors.New("set CARRIER_URL to a URL such as http://carrier:8080/parcels"))
	}

	// A new shard has no partitions until it has received the ids of the finished records.
	if getenv("KAFKA_PARTITIONS") == "none" {
		cfg.partitions = []int32{}
		return cfg, errors.Join(errs...)
	}

	for _, text := range list("KAFKA_PARTITIONS") {
		n, err := strconv.ParseUint(text, 10, 31)
		if err != nil {
			errs = append(errs, fmt.Errorf("KAFKA_PARTITIONS contains %q; set it to a list such as 0,3,6", text))
		}
		cfg.partitions = append(cfg.partitions, int32(n))
	}
	return cfg, errors.Join(errs...)
}

func isHTTPURL(text string) bool {
	u, err := url.Parse(text)
	if err != nil {
		return false
	}
	return u.Host != "" && (u.Scheme == "http" || u.Scheme == "https")
}

// clientOptions returns the options for franz.Consume.
func (s settings) clientOptions() []kgo.Opt {
	options := []kgo.Opt{kgo.SeedBrokers(s.brokers...), kgo.ConsumerGroup(s.group)}
	if s.partitions == nil {
		// Every master uses the same InstanceID. With another one, a new master would wait 45 s
		// for its predecessor to leave the group.
		return append(options, kgo.ConsumeTopics(s.topic), kgo.InstanceID("master"))
	}

	// A cluster with fixed partitions does not join the group, which would move partitions to another cluster.
	offsets := map[int32]kgo.Offset{}
	for _, partition := range s.partitions {
		offsets[partition] = kgo.NewOffset().AtStart()
	}
	return append(options, kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{s.topic: offsets}))
}
