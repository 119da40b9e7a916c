package inspect

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/admin"
)

func TestWords(t *testing.T) {
	for in, want := range map[string]string{
		"m-1": "m-1", "a b": "a b", "é": "é", " a": `" a"`, "a\n": `"a\n"`, "\x1b[2J": `"\x1b[2J"`, "\xff": `"\xff"`,
		`"q"`: `"\"q\""`, "\u202e": `"\u202e"`,
	} {
		if got := KeyText(in, ""); got != want {
			t.Errorf("KeyText(%q) = %s, want %s", in, got, want)
		}
	}
	for in, want := range map[string]string{
		"": "", "a": "a\n", "a\n\tb\n": "a\n\tb\n", "\x1b[2J": `\u001b[2J` + "\n", "\xff\x00": `\xff\u0000` + "\n",
		"a\r\n": `a\u000d` + "\n", "é\ufffd": "é\ufffd\n", `a\b"`: `a\b"` + "\n",
	} {
		if got := valueText([]byte(in)); got != want {
			t.Errorf("valueText(%q) = %q, want %q", in, got, want)
		}
	}
}

// More than one page comes in any order, and is sorted here; an instance that
// refuses that order, as after a restart, is asked by key.
func TestGather(t *testing.T) {
	const many = 3 * pageSize
	keys := make([]string, many)
	for i := range keys {
		keys[i] = fmt.Sprintf("k%05d", i)
	}

	for _, refuses := range []bool{false, true} {
		ask := func(q admin.CacheQuery) (p admin.CachePage, err error) {
			if refuses && q.Order != "" {
				return p, &admin.Error{Kind: admin.KindUsage}
			}
			for i := range many {
				if q.Order != "" { // that of the instance is another one
					i = many - 1 - i
				}
				if q.After != "" && (keys[i] <= q.After) != (q.Order != "" && keys[i] != q.After) {
					continue
				}
				if len(p.Entries) == q.Limit {
					p.Next, p.Order = p.Entries[q.Limit-1].Key, q.Order
					break
				}
				p.Entries = append(p.Entries, admin.CacheEntry{Key: keys[i]})
			}
			return p, nil
		}
		for _, tt := range []struct {
			after       string
			limit, want int
			next        string
		}{
			{"", 10, 10, "k00009"}, {"", many, many, ""}, {"", math.MaxInt, many, ""},
			{"", pageSize + 1, pageSize + 1, "k05000"}, {"k00009", 2 * pageSize, 2 * pageSize, "k10009"},
			{"k14997", math.MaxInt, 2, ""},
		} {
			p, err := fetchEntries(admin.CacheQuery{After: tt.after}, tt.limit, ask)
			sorted := slices.IsSortedFunc(p.Entries, func(a, b admin.CacheEntry) int {
				return cmp.Compare(a.Key, b.Key)
			})
			if err != nil || len(p.Entries) != tt.want || !sorted || p.Entries[0].Key <= tt.after ||
				p.Next != tt.next || p.Order != "" {
				t.Errorf("refuses %v, %+v: %d entries, sorted %v, next %q, %v", refuses, tt, len(p.Entries),
					sorted, p.Next, err)
			}
		}
	}
}
