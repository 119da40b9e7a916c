package instance

import (
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/config"
)

// The seed of a key must stay the same in all releases, because machines are upgraded one at a time.
func TestHashSeedComesFromTheKeyUnlessItIsSet(t *testing.T) {
	for _, c := range []struct {
		keys        []config.Secret
		given, want string
	}{
		{[]config.Secret{{1}, {2}}, "A=1", "A=1 PYTHONHASHSEED=3605948578"},
		{[]config.Secret{{1}}, "PYTHONHASHSEED=random", "PYTHONHASHSEED=random"},
		{[]config.Secret{{}, {1}}, "A=1", "A=1"},
		{nil, "A=1", "A=1"},
	} {
		if got := strings.Join(withHashSeed([]string{c.given}, c.keys), " "); got != c.want {
			t.Errorf("the environment is %q, want %q", got, c.want)
		}
	}
}
