package witness_test

import (
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/witness"
	_ "github.com/interlok-ha/interlok-ha/witness/etcd"
	_ "github.com/interlok-ha/interlok-ha/witness/mysql"
	_ "github.com/interlok-ha/interlok-ha/witness/postgres"
)

// Each package of a database registers its driver when it is imported.
func TestOpen(t *testing.T) {
	for url, want := range map[string]string{
		"postgres://u@localhost/d": "", "postgresql://u@localhost/d": "", "mysql://u@localhost/d": "", "etcd://localhost:2379": "",
		"redis://localhost": "no driver for redis",
	} {
		store, err := witness.Open(url, "orders")
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", url, err, want)
		}
		if err == nil {
			_ = store.Close()
		}
	}
}

// The settings accept the scheme of a registered driver, and name it when they refuse another one.
func TestRegisteredSchemeIsAccepted(t *testing.T) {
	load := func(url string) error {
		sets := []string{"failover.quorum=2", "failover.key=none", "failover.witness=" + url}
		_, err := config.Load(config.Source{Sets: sets, Hostname: "a", Root: true, Check: true})
		return err
	}
	witness.Register("own", func(string, string) (witness.Store, error) { return nil, nil })
	if err := load("own://host"); err != nil {
		t.Error(err)
	}
	const want = "write postgres://USER@HOST/DATABASE, mysql://USER@HOST/DATABASE, " +
		"etcd://HOST:PORT,HOST:PORT/PREFIX or own://…"
	if err := load("other://host"); err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("a scheme without a driver: %v, want %q", err, want)
	}
}
