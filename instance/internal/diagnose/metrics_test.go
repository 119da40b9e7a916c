package diagnose

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/promtext"
)

func TestEachAdviceOfTheReferenceIsASeries(t *testing.T) {
	var m promtext.Metrics
	new(Facts).writeInstance(&m, admin.Status{Advice: []admin.Finding{{Code: admin.AdviceInDoubt}}})

	var want []string
	for _, cell := range regexp.MustCompile("(?m)^\\| `.*?` \\|").FindAllString(adviceSection, -1) {
		for _, code := range regexp.MustCompile("[a-z-]+").FindAllString(cell, -1) {
			value := "0"
			if code == admin.AdviceInDoubt {
				value = "1"
			}
			want = append(want, `interlok_ha_advice{code="`+code+`"} `+value)
		}
	}
	slices.Sort(want)

	isOther := func(line string) bool { return !strings.HasPrefix(line, "interlok_ha_advice") }
	got := slices.DeleteFunc(strings.Split(m.String(), "\n"), isOther)
	slices.Sort(got)
	if len(want) == 0 || !slices.Equal(got, want) {
		t.Errorf("the series of the advice are %q, want %q", got, want)
	}
}
