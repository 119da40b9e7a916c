package watermill

import (
	"reflect"
	"runtime/debug"
	"testing"
)

func TestOnlyTheBuiltVersionOfTheAMQPClientCounts(t *testing.T) {
	for module, want := range map[debug.Module]bool{
		{Path: amqpModule, Version: "v1.10.0"}:          true,
		{Path: amqpModule, Version: "v1.11.0"}:          false,
		{Path: "example.com/other", Version: "v1.10.0"}: false,

		{Path: amqpModule, Version: "v1.10.0", Replace: &debug.Module{Version: "v1.17.0"}}: false,
		{Path: amqpModule, Version: "v1.17.0", Replace: &debug.Module{Version: "v1.10.0"}}: true,
	} {
		if got := hasAMQP110(&debug.BuildInfo{Deps: []*debug.Module{&module}}); got != want {
			t.Errorf("hasAMQP110 with %+v = %v, want %v", module, got, want)
		}
	}
}

func TestEachCountButOnePrefetches(t *testing.T) {
	for count, want := range map[int]bool{0: true, 1: false, 20: true} {
		var config struct {
			Consume struct{ Qos struct{ PrefetchCount int } }
		}
		config.Consume.Qos.PrefetchCount = count

		if got := prefetches(reflect.ValueOf(config)); got != want {
			t.Errorf("prefetches with the count %d = %v, want %v", count, got, want)
		}
	}
}
