package java

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/interlok-ha/interlok-ha/test/system"
)

// feed sends orders to one channel of a real adapter. The template testdata/adapter.xml reads the exported fields.
type feed struct {
	Consumer, Workflow string
	Name               string // It names the channel, and its folder, queue or table.
	Dir                string
	Port               uint16 // Jetty listens on this port, on whichever machine is master.

	shop    *shop
	orders  []string // These have been sent.
	callers sync.WaitGroup
}

func (f *feed) prepare(s *shop) {
	f.shop = s
	f.Name = f.Consumer + "_" + f.Workflow
	f.Dir = filepath.Join(s.dir, f.Name)
	f.Port = system.FreePort(s.t)
	if err := os.Mkdir(f.Dir, 0o700); err != nil {
		s.t.Fatal(err)
	}
	if f.Consumer == "jdbc" {
		s.command("sql create table %s (name varchar(40), claim varchar(60))", f.Name)
	}
	s.t.Cleanup(f.callers.Wait)
}

// threads returns how many orders the workflow processes at once, with Interlok's defaults.
func (f *feed) threads() int {
	if f.Workflow == "pooling" {
		return 10
	}
	return 1
}

// refill sends orders until there are more unfinished orders than workflow threads, so that the workflow is never idle.
func (f *feed) refill() {
	for n := len(f.unfinished()); n < f.threads()+3; n++ {
		f.send()
	}
}

func (f *feed) send() {
	order := fmt.Sprintf("%s-%04d", f.Name, len(f.orders))
	f.orders = append(f.orders, order)

	switch f.Consumer {
	case "folder", "ftp":
		draft := filepath.Join(f.shop.dir, order)
		writeFile(f.shop.t, draft, order)
		if err := os.Rename(draft, filepath.Join(f.Dir, order)); err != nil {
			f.shop.t.Error(err)
		}
	case "jms":
		f.shop.command("send %s %s", f.Name, order)
	case "jdbc":
		f.shop.command("sql insert into %s (name) values ('%s')", f.Name, order)
	case "jetty":
		f.callers.Go(func() { f.call(order) })
	}
}

// call posts an order again and again, until it gets the status 200 or the test ends.
func (f *feed) call(order string) {
	ctx := f.shop.t.Context()
	url := fmt.Sprintf("http://127.0.0.1:%d/orders", f.Port)
	for ; ctx.Err() == nil; time.Sleep(300 * time.Millisecond) {
		request, _ := http.NewRequestWithContext(ctx, http.MethodPost, url, strings.NewReader(order))
		if response, err := http.DefaultClient.Do(request); err == nil {
			_ = response.Body.Close()
			if response.StatusCode == http.StatusOK {
				return
			}
		}
	}
}

func (f *feed) unfinished() []string {
	return slices.DeleteFunc(slices.Clone(f.orders), func(order string) bool {
		_, done := f.shop.counts(order)
		return done > 0
	})
}

// atSource returns the orders that are still in the feed's folder or table.
func (f *feed) atSource() []string {
	if f.Consumer == "jdbc" {
		return f.shop.command("sql select name from %s", f.Name)
	}
	return strings.Fields(strings.NewReplacer("_wip", "", ".wip", "").Replace(filesIn(f.shop.t, f.Dir)))
}

// harm counts what has gone wrong with the orders of a feed.
type harm struct {
	lost     int // These orders are unfinished, and their source no longer has them.
	stranded int // These orders are still at their source, but no adapter reads them any more.
	repeated int // These orders have begun more than once.
}

func (f *feed) harm() (h harm) {
	atSource := f.atSource()
	for _, order := range f.orders {
		begun, done := f.shop.counts(order)
		switch {
		case slices.Contains(atSource, order):
			h.stranded++
		case done == 0:
			h.lost++
		case begun > 1:
			h.repeated++
		}
	}
	return h
}
