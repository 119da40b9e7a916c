package compare

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/instance/internal/peerinfo"
	"github.com/interlok-ha/interlok-ha/internal/advice/escape"
)

// KeySetting is the setting under which different cluster keys are reported, even if they come from a key file.
const KeySetting = "failover.key"

// maxShown is the number of characters of a value that are shown.
const maxShown = 200

// Difference is a setting that has several values.
type Difference struct {
	Setting string
	// Text says which instances have which value, as in "3 on a, b; 5 on c".
	Text string
}

// settingNames lists the settings of this release. Those that only a later one has are not compared here.
var settingNames = sync.OnceValue(func() (names []string) {
	for _, k := range config.Keys() {
		names = append(names, k.Name)
	}
	return names
})

// Differences returns the settings that have different values in the reports, which are keyed by instance name. A
// setting is compared only among the instances that use it. So even a witness, which uses few settings, finds a
// difference between two other instances.
func Differences(reports map[string]peerinfo.Report) (list []Difference) {
	names := slices.Sorted(maps.Keys(reports))
	key := CommonKey(reports)

	for _, setting := range settingNames() {
		var groups []group
		for _, name := range names {
			v, isUsed := valueOf(reports[name], setting, key)
			if !isUsed {
				continue
			}

			if i := slices.IndexFunc(groups, func(g group) bool { return g.value == v }); i >= 0 {
				groups[i].names = append(groups[i].names, name)
			} else {
				groups = append(groups, group{v, []string{name}})
			}
		}

		if len(groups) > 1 {
			list = append(list, Difference{Setting: setting, Text: describe(groups)})
		}
	}
	return list
}

// CommonKey returns the fingerprint of a cluster key that all instances accept, or "" if there is none. Commands and
// URLs may be secret, so they are compared by checksums that are made with such a key. Without one, only whether they
// are set can be compared.
func CommonKey(reports map[string]peerinfo.Report) string {
	accepted := map[string]int{}
	for _, r := range reports {
		for key := range r.Sums {
			accepted[key]++
			if accepted[key] == len(reports) {
				return key
			}
		}
	}
	return ""
}

// value is what a report has for one setting. The checksum is never shown, because any local user may read the status.
type value struct{ text, checksum string }

// group lists the instances that have the same value for a setting.
type group struct {
	value
	names []string
}

// valueOf returns the value of a setting in a report. key is the fingerprint of the cluster key whose checksums are
// compared. isUsed is false if the instance does not use the setting.
func valueOf(r peerinfo.Report, setting, key string) (v value, isUsed bool) {
	if setting == KeySetting && len(r.Keys) > 0 {
		accepted := slices.Compact(slices.Sorted(slices.Values(r.Keys)))
		return value{text: "signs with " + r.Keys[0] + " and accepts " + strings.Join(accepted, ",")}, true
	}
	text, isUsed := r.Settings[setting]
	return value{text, r.Sums[key][setting]}, isUsed
}

// describe says which instances have which value, as in "3 on a, b; 5 on c".
func describe(groups []group) string {
	var parts []string
	for i, g := range groups {
		text := cmp.Or(g.text, "not set")

		// Different secret values all have the same text, "set", and differ only in their checksums.
		if slices.ContainsFunc(groups[:i], func(earlier group) bool { return earlier.text == g.text }) {
			text = "set to another value"
		}
		parts = append(parts, fmt.Sprintf("%.*s on %s", maxShown, text, strings.Join(g.names, ", ")))
	}
	return escape.Text(strings.Join(parts, "; "), "")
}
