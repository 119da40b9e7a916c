package cache

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
)

func messagesApart(cfg *Config) {
	cfg.Caches = []Spec{{Name: DefaultName, MaxEntries: 2, Eternal: true}}
	cfg.MaxMessages, cfg.MaxBytes = 20, lowestMaxBytes
	cfg.WorkflowOf = func(value []byte) []byte {
		if bytes.HasPrefix(value, []byte("message")) {
			return []byte("orders")
		}
		return nil
	}
}

func TestMessagesHaveTheirOwnLimit(t *testing.T) {
	a := start(t, "a", messagesApart)
	a.promote(1)
	for i := range 30 {
		a.put(fmt.Sprint("m", i), "message")
		a.put(fmt.Sprint("e", i), "plain")
		a.named().Message("m0") // an id that is offered again stays known
	}
	a.put("m29", "plain") // this is no map, so an entry replaces a message
	all, count := a.contents(), map[string]int{}
	for _, value := range all {
		count[value]++
	}
	if count["plain"] != 2 || count["message"] != 19 || all["m0"] == "" {
		t.Errorf("the cache has %v", all)
	}
}

func TestMessagesWithTheirOwnLimitKeepToTheMemory(t *testing.T) {
	a := start(t, "a", messagesApart)
	a.promote(1)
	for i := range 15 {
		a.put(fmt.Sprint("m", i), "message"+strings.Repeat(".", 900<<10))
	}
	a.put("new", strings.Repeat(".", 900<<10))
	if all := a.contents(); len(all) > 8 || all["m14"] == "" || all["new"] == "" {
		t.Errorf("%d values are left, want only the newest", len(all))
	}
}
