package config_test

import (
	"testing"

	"github.com/interlok-ha/interlok-ha/config"
)

func loadWitness(url string) error {
	sets := []string{"failover.quorum=2", "failover.key=none", "failover.witness=" + url}
	_, err := config.Load(config.Source{Sets: sets, Hostname: "a", Root: true, Check: true})
	return err
}

// This test's program imports none of the drivers.
func TestWitnessSchemesNeedNoDriver(t *testing.T) {
	for _, scheme := range []string{"postgres", "postgresql", "mysql", "etcd"} {
		if err := loadWitness(scheme + "://host/orders"); err != nil {
			t.Errorf("the scheme %s is refused: %v", scheme, err)
		}
	}
}
