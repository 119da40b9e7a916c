package demo

import (
	"slices"
	"testing"
)

func TestNetworkSettings(t *testing.T) {
	for _, c := range []struct {
		ports []int
		want  []string
	}{
		{[]int{7001}, []string{"failover.port=7001"}},
		{[]int{7001, 7002, 7003}, []string{"failover.port=7002", "failover.peers=127.0.0.1:7001;127.0.0.1:7003"}},
	} {
		n := &network{group: "239.255.1.2", ports: c.ports}
		want := append([]string{"failover.interface=lo", "failover.group=239.255.1.2"}, c.want...)
		if got := n.settings("b"); !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
