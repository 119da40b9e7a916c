package manual

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/config"
)

// written returns the pages that are written by hand, by their paths.
func written(t *testing.T) map[string]string {
	pages := map[string]string{}
	for _, name := range filesOf(t, ".md") {
		if text := read(t, name); !strings.HasPrefix(text, "<!--") {
			pages[name] = text
		}
	}
	return pages
}

// Each setting that a page names exists, or is the beginning of some that do.
func TestSettingsExist(t *testing.T) {
	var keys []string
	for _, k := range config.Keys() {
		keys = append(append(keys, k.Name), k.Aliases...)
	}
	named := regexp.MustCompile("(?m)(?:^|[` ])(failover(?:\\.[a-z]+)+)")
	for name, text := range written(t) {
		for _, m := range named.FindAllStringSubmatch(text, -1) {
			if !slices.ContainsFunc(keys, func(k string) bool { return strings.HasPrefix(k+".", m[1]+".") }) {
				t.Errorf("%s: there is no setting %s", name, m[1])
			}
		}
	}
}

// Each call of the program that a page shows has a subcommand of the reference, and only flags of that subcommand.
// This covers the calls that TestCommands cannot run.
func TestCallsExist(t *testing.T) {
	sections, groups := map[string]string{}, map[string]bool{}
	for _, section := range regexp.MustCompile(`(?m)^#+ `).Split(read(t, "docs/reference/commands.md"), -1) {
		title, text, _ := strings.Cut(section, "\n")
		sections[title] = text
		if group, _, ok := strings.Cut(title, " "); ok {
			groups[group] = true
		}
	}
	call := regexp.MustCompile("(?m)(?:^|[`(]|[$#] )interlok-ha ([a-z-]+)( [a-z-]+)?([^`#\n]*)")
	globalFlags, instanceFlags, _ := strings.Cut(sections["Global flags"], "**instance flags**")
	instanceFlags, settingsFlags, _ := strings.Cut(instanceFlags, "**settings flags**")
	pages, calls := written(t), 0
	delete(pages, "docs/dev/PROTOCOL.md") // there the program's name begins the labels of derived keys
	for name, text := range pages {
		code := strings.Join(append(fenced.FindAllString(text, -1), spans.FindAllString(text, -1)...), "\n")
		for _, m := range call.FindAllStringSubmatch(code, -1) {
			calls++
			help := sections[m[1]]
			if m[2] != "" && groups[m[1]] {
				help = sections[m[1]+m[2]]
			}
			if help == "" {
				t.Errorf("%s: %s: there is no such subcommand", name, m[0])
			}
			if strings.Contains(help, "[instance flags]") {
				help += instanceFlags
			}
			if strings.Contains(help, "[settings flags]") {
				help += settingsFlags
			}
			own, _, _ := strings.Cut(m[2]+m[3], " -- ")
			for _, flag := range regexp.MustCompile(`--[a-z-]+`).FindAllString(own, -1) {
				if !regexp.MustCompile(flag + "[ `]").MatchString(help + globalFlags) {
					t.Errorf("%s: %s: there is no flag %s", name, m[0], flag)
				}
			}
		}
	}
	if calls < 50 {
		t.Errorf("only %d calls were found in %d pages", calls, len(pages))
	}
}

var spans = regexp.MustCompile("`[^`\n]+`")

// The README repeats figures only from the page of the benchmarks.
func TestFiguresAgree(t *testing.T) {
	_, table, _ := strings.Cut(read(t, "README.md"), "## Figures\n")
	table, _, _ = strings.Cut(table, "\n## ")
	figures := regexp.MustCompile(`\d[\d.,]*( [µm]?s\b|/s)`).FindAllString(table, -1)
	if len(figures) == 0 {
		t.Fatal("the README has no figures")
	}
	for _, figure := range figures {
		if !strings.Contains(read(t, "docs/benchmarks.md"), " "+figure) {
			t.Errorf("the README has %s, and docs/benchmarks.md does not", figure)
		}
	}
}
