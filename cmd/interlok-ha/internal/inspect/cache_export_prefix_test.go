package inspect

import (
	"encoding/json"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/internal/admin/cacheentry"
)

func TestPrefixFilterSelectsWholeLinesByTheirRawKeys(t *testing.T) {
	exportOf := func(keys ...string) string {
		var lines strings.Builder
		for _, key := range keys {
			line := cacheentry.NewCacheLine("stock/", &cache.Entry{Key: key, Value: []byte("stock/\n")})
			if err := json.NewEncoder(&lines).Encode(line); err != nil {
				t.Fatal(err)
			}
		}
		return lines.String()
	}
	all := exportOf("stock/1", "stock/\xff", "old-stock/1", "<a>",
		"flow-part/12/orders/1", "flow-part/1/bills/1", "flow-part/schedule/orders/", "flow/orders/1")

	for prefix, want := range map[string]string{
		"stock/":       exportOf("stock/1", "stock/\xff"),
		"<":            exportOf("<a>"),
		"flow/orders/": exportOf("flow-part/12/orders/1", "flow/orders/1"),
		"flow-part/1/": exportOf("flow-part/1/bills/1"),
		"none":         "",
	} {
		for _, size := range []int{1, 100, len(all)} {
			var got strings.Builder
			filter := &prefixFilter{prefix: prefix, out: &got}
			for piece := range slices.Chunk([]byte(all), size) {
				if n, err := filter.Write(piece); n != len(piece) || err != nil {
					t.Fatalf("Write = %d, %v, want %d, nil", n, err, len(piece))
				}
			}
			if got.String() != want {
				t.Errorf("prefix %q in writes of %d bytes: got\n%swant\n%s", prefix, size, &got, want)
			}
		}
	}
}

func TestPrefixFilterRejectsWhatIsNotAnExport(t *testing.T) {
	for _, line := range []string{"<html>", `{"key":"?","keyEncoding":"base64"}`} {
		if _, err := io.WriteString(&prefixFilter{prefix: "a", out: io.Discard}, line+"\n"); err == nil {
			t.Errorf("the line %s was accepted, want an error", line)
		}
	}
}
