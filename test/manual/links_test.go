package manual

import (
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"unicode"

	"github.com/interlok-ha/interlok-ha/internal/admin"
)

var (
	fenced  = regexp.MustCompile("(?ms)^ *```.*?^ *```")
	link    = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	heading = regexp.MustCompile(`(?m)^#+ +(.*)$|<a id="(.*?)">`)
	mention = regexp.MustCompile(`\bdocs/[\w/-]+\.md(#[\w-]+)?`)
)

// released are the links that the programs and packages of the latest release print. Its users follow them until they
// have upgraded, so a section that moves leaves an anchor behind.
const released = `addresses.md#when-an-address-does-not-answer cache.md#memory cache.md#on-disk
	command.md#how-it-ends folder.md#run-it-on-servers guarantees.md#the-fence-command
	guarantees.md#what-a-put-promises hooks.md install.md kubernetes.md#shards machines.md#clone-or-restore
	messages.md#a-message-that-is-stuck messages.md#a-source-that-cannot-be-read
	migrating-from-interlok.md#run-an-adapter monitor.md#notifications operating.md#add-a-quorum-or-a-key
	operating.md#change-the-key operating.md#see-the-state recover.md#other-symptoms recover.md#tokens-went-back
	reference/deliver.md reference/hooks.md#begin-once reference/hooks.md#the-publish-fence
	reference/http.md reference/problems.md
	reference/workflows.md services.md#while-it-runs setup.md#network-and-firewall setup.md#who-votes upgrade.md
	web.md witness.md workflows.md#when-a-run-fails`

// anchor is the name that GitHub gives to a heading.
func anchor(heading string) string {
	return strings.Map(func(r rune) rune {
		switch {
		case r == ' ':
			return '-'
		case r == '-' || r == '_' || unicode.IsLetter(r) || unicode.IsDigit(r):
			return unicode.ToLower(r)
		}
		return -1
	}, link.ReplaceAllString(heading, ""))
}

func read(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(Root(t), name))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// filesOf returns the paths of the repository's files that have one of the extensions.
func filesOf(t *testing.T, extensions ...string) (names []string) {
	t.Helper()
	err := fs.WalkDir(os.DirFS(Root(t)), ".", func(name string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case slices.Contains([]string{".git", "bin", "dist", "release"}, name):
			if d.IsDir() {
				return fs.SkipDir
			}
		case d.Type().IsRegular() && slices.Contains(extensions, path.Ext(name)):
			names = append(names, name)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return names
}

// TestLinks follows each link to a file of the repository, from the pages, the code and the packages. Each page of
// docs must also be the target of a link from a page or a released program.
func TestLinks(t *testing.T) {
	pages, anchors, reached := map[string]string{}, map[string]bool{}, map[string]bool{}
	for _, name := range filesOf(t, ".md") {
		pages[name] = fenced.ReplaceAllString(read(t, name), "")
		for _, h := range heading.FindAllStringSubmatch(pages[name], -1) {
			anchors[name+"#"+anchor(h[1]+h[2])] = true
		}
	}
	follow := func(from, dir, to string) {
		file, section, inside := strings.Cut(to, "#")
		target := from
		if file != "" {
			target = path.Join(dir, file)
			reached[target] = true
		}
		if _, err := os.Stat(filepath.Join(Root(t), target)); err != nil {
			t.Errorf("%s: %s: there is no %s", from, to, target)
		} else if inside && !anchors[target+"#"+section] {
			t.Errorf("%s: %s: there is no such heading", from, to)
		}
	}
	for name, text := range pages {
		for _, l := range link.FindAllStringSubmatch(text, -1) {
			if !strings.Contains(l[1], ":") {
				follow(name, path.Dir(name), l[1])
			}
		}
	}
	for to := range strings.FieldsSeq(released) {
		follow("a released program", "docs", to)
	}
	for name := range pages {
		if strings.HasPrefix(name, "docs/") && !reached[name] {
			t.Errorf("no page links to %s", name)
		}
	}
	for _, p := range admin.ProblemTable() {
		if p.Manual != "" {
			follow("the problem "+p.Code, "docs", p.Manual)
		}
	}
	for _, name := range filesOf(t, ".go", ".py", ".java", ".sh", ".toml", ".yml", ".service", ".properties", ".js") {
		for line := range strings.Lines(read(t, name)) {
			if !strings.Contains(line, "docs/") { // This is much faster than the regular expression.
				continue
			}
			for _, to := range mention.FindAllString(line, -1) {
				follow(name, ".", to)
			}
		}
	}
}
