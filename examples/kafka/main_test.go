package main

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/profiler/httphook"
	"github.com/interlok-ha/interlok-ha/profiler/profilertest"
)

func TestSettingsNameEveryMistake(t *testing.T) {
	env := map[string]string{"CARRIER_URL": "carrier:8080", "KAFKA_PARTITIONS": "0, 1-3"}
	_, err := readSettings(func(name string) string { return env[name] })
	for _, want := range []string{"KAFKA_BROKERS", "CARRIER_URL", `KAFKA_PARTITIONS contains "1-3"`} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s is missing in: %v", want, err)
		}
	}
}

func TestOrderThatARedirectDropsIsNotShipped(t *testing.T) {
	for status, shipped := range map[int]bool{301: false, 303: true, 308: true} {
		mux := http.NewServeMux()
		mux.Handle("/old", http.RedirectHandler("/new", status))
		mux.HandleFunc("/new", func(http.ResponseWriter, *http.Request) {})
		server := httptest.NewServer(mux)
		if err := ship(t.Context(), server.URL+"/old", &kgo.Record{Value: []byte("o-1")}); (err == nil) != shipped {
			t.Errorf("%d: got the error %v", status, err)
		}
		server.Close()
	}
}

// The carrier rejects one order, and fails at the first try of the last one, after which the master is replaced.
func TestNextMasterSendsOnlyTheUnfinishedOrderAgain(t *testing.T) {
	for name, partitions := range map[string][]int32{"in a group": nil, "with fixed partitions": {1}} {
		t.Run(name, func(t *testing.T) {
			broker, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(2, "orders"))
			if err != nil {
				t.Fatal(err)
			}
			defer broker.Close()
			cfg := settings{brokers: broker.ListenAddrs(), topic: "orders", group: "shop", partitions: partitions}
			manual := kgo.RecordPartitioner(kgo.ManualPartitioner())
			producer, err := kgo.NewClient(kgo.SeedBrokers(cfg.brokers...), manual)
			if err != nil {
				t.Fatal(err)
			}
			defer producer.Close()
			produce := func(partition int32, value string) {
				r := &kgo.Record{Topic: "orders", Partition: partition, Value: []byte(value)}
				r.Timestamp = time.UnixMilli(17)
				if err := producer.ProduceSync(t.Context(), r).FirstErr(); err != nil {
					t.Fatal(err)
				}
			}
			if partitions != nil {
				produce(0, "200") // of another cluster
			}
			for _, status := range []string{"200", "409", "422", "503"} {
				produce(1, status)
			}
			ids := make(chan string, 10)
			master := func(p *profiler.Profiler) {
				ctx, stop := context.WithTimeout(t.Context(), 40*time.Second)
				defer stop()
				carrier := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
					var status int
					_, _ = fmt.Fscan(r.Body, &status)
					if ids <- httphook.ID(r); status == http.StatusServiceUnavailable {
						stop()
					}
					w.WriteHeader(status)
				}))
				defer carrier.Close()
				cfg.carrier = carrier.URL
				if err := consume(ctx, p, cfg); err != nil {
					t.Fatal(err)
				}
			}
			p, takeover := profilertest.New(t)
			master(p)
			master(takeover())
			close(ids)
			var got []string
			for id := range ids {
				got = append(got, id)
			}
			want := []string{"orders/1/0@17", "orders/1/1@17", "orders/1/2@17", "orders/1/3@17", "orders/1/3@17"}
			if !slices.Equal(got, want) {
				t.Errorf("got %q, want %q", got, want)
			}
		})
	}
}
