package ha

import (
	"context"
	"net/http"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/instance"
)

// Each way to give the master work tells the peers that an instance without work cannot replace this program.
func TestCacheOnly(t *testing.T) {
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	for name, use := range map[string]func(*Cluster){
		"Work":     func(c *Cluster) { c.cfg.Work = func(context.Context, *instance.Master) error { return nil } },
		"Do":       func(c *Cluster) { _ = c.Do(ended, nil) }, // fails, because the context has ended
		"Every":    func(c *Cluster) { c.Every(ended, time.Hour, nil) },
		"OnMaster": func(c *Cluster) { c.OnMaster(http.NotFoundHandler()) },
	} {
		c := &Cluster{}
		before := c.cacheOnly()
		use(c)
		if !before || c.cacheOnly() {
			t.Errorf("cacheOnly is %v before %s, and %v after it", before, name, c.cacheOnly())
		}
	}
}
