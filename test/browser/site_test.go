//go:build linux

package browser

import (
	"flag"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/test/lab"
)

var site = flag.Bool("site", false, "build the manual's site, and search it with chromium")

// checkout is a copy of the repository, in which a test may edit pages and build the site.
type checkout struct {
	t   *testing.T
	dir string
}

func newCheckout(t *testing.T) checkout {
	t.Helper()
	if !*site {
		t.Skip("needs -site, chromium, and the tools of make site")
	}

	const script = `cd ../.. && git ls-files -zco --exclude-standard | xargs -0 cp --parents -t "$0" && git init "$0"`
	dir := t.TempDir()
	if out, err := exec.CommandContext(t.Context(), "sh", "-c", script, dir).CombinedOutput(); err != nil {
		t.Fatalf("copying the repository: %v\n%s", err, out)
	}
	return checkout{t, dir}
}

func (c checkout) addPage(name, markdown string) {
	c.t.Helper()
	if err := os.WriteFile(filepath.Join(c.dir, name), []byte(markdown), 0o600); err != nil {
		c.t.Fatal(err)
	}
}

func (c checkout) makeSite() ([]byte, error) {
	args := []string{"-C", c.dir, "site", "REF=v1.2.3", "GITHUB_REPOSITORY=acme/ha"}
	return exec.CommandContext(c.t.Context(), "make", args...).CombinedOutput()
}

// mustMakeSite builds the site, and returns its folder.
func (c checkout) mustMakeSite() string {
	c.t.Helper()
	if out, err := c.makeSite(); err != nil {
		c.t.Fatalf("make site: %v\n%s", err, out)
	}
	return filepath.Join(c.dir, "dist", "site")
}

// awaitTrue waits until the page has loaded, and the expression is true in it.
func (p *page) awaitTrue(expression string) {
	p.c.t.Helper()
	lab.Wait(p.c.t, expression, soon, func() bool {
		return p.eval("document.readyState == 'complete' && Boolean("+expression+")") == "true"
	})
}

// element returns an expression for the first element that matches the selector.
func element(selector string) string { return "document.querySelector(" + quote(selector) + ")" }

// A reader searches the site and follows a result, both from the disk and below a path, as GitHub serves it.
func TestSiteIsSearched(t *testing.T) {
	dir := newCheckout(t).mustMakeSite()
	server := httptest.NewServer(http.StripPrefix("/ha", http.FileServer(http.Dir(dir))))
	t.Cleanup(server.Close)
	c := startChromium(t)

	for _, root := range []string{"file://" + dir + "/", server.URL + "/ha/"} {
		p := c.open(root + "index.html")
		p.awaitTrue(element(".diagram svg"))
		p.click("mdbook-search-toggle")
		p.awaitTrue("document.activeElement.id == 'mdbook-searchbar'")

		var result string
		for _, search := range []struct{ words, link string }{
			{"failover.workload.stop.timeout", `[href*="docs/settings.html"]`},
			{"workload.fence.timeout", `[href*="docs/settings.html"]`},
			{"Rehearse", `[href$="#rehearse-a-takeover"]`},
			{"fencing token", `[href$="#the-fencing-token"]`},
		} {
			p.write("mdbook-searchbar", search.words)
			p.key("End") // The search starts when a key is released.
			p.see("mdbook-searchresults-header", search.words)
			result = element("#mdbook-searchresults a" + search.link)
			p.awaitTrue(result)
		}
		p.picture("site search")

		c.call(p.session, "Page.navigate", map[string]any{"url": p.eval(result + ".href")}, nil)
		p.awaitTrue(element("#the-fencing-token:target"))
		if faults := p.faults(root); len(faults) > 0 {
			t.Errorf("faults below %s = %q, want none", root, faults)
		}
	}
}

// searchResults types a query into the open search, and returns the page of each result, such as "docs/setup".
func (p *page) searchResults(query string) []string {
	p.c.t.Helper()
	p.write("mdbook-searchbar", query)
	p.key("End")
	p.see("mdbook-searchresults-header", "'"+query+"'")
	return strings.Fields(p.eval(`[...document.querySelectorAll('#mdbook-searchresults a')]
		.map(link => link.getAttribute('href').split('.html')[0]).join(' ')`))
}

func TestSiteGuidesANewcomer(t *testing.T) {
	root := "file://" + newCheckout(t).mustMakeSite() + "/"
	c := startChromium(t)
	p := c.open(root + "index.html")
	p.awaitTrue(element(`#mdbook-sidebar a[href$="questions.html"]`))

	p.click("mdbook-search-toggle")
	p.awaitTrue("document.activeElement.id == 'mdbook-searchbar'")
	wantAnswersFirst(p)
	wantGuidesBeforeTheReference(p)

	// On a phone, the last cell of each row is on the screen, and wide enough to read.
	for _, name := range []string{"README", "docs/settings", "docs/benchmarks", "docs/reference/problems"} {
		p := c.open(root + name + ".html")
		p.size(375, "light")
		p.awaitTrue(element("td[data-heading]"))
		p.awaitTrue(`[...document.querySelectorAll('main td:last-child:not(:empty)')]
			.map(cell => cell.getBoundingClientRect()).every(box => box.right <= 375 && box.width > 250)`)
	}
}

func wantAnswersFirst(p *page) {
	p.c.t.Helper()
	for query, want := range map[string]string{
		"two nodes":                       "docs/questions",
		"2 node cluster":                  "docs/questions",
		"remove a replica":                "docs/questions",
		"VIP":                             "docs/questions",
		"split brain":                     "docs/questions",
		"remove a node":                   "docs/questions",
		"rolling upgrade":                 "docs/questions",
		"where are the logs of my laptop": "docs/questions", // No section has all of these words.
		"pip install":                     "docs/install",
		"DRBD":                            "docs/files",
	} {
		pages := p.searchResults(query)
		if first := pages[:min(3, len(pages))]; !slices.Contains(first, want) {
			p.c.t.Errorf("the first results for %q are %q, want %s among them", query, first, want)
		}
	}
}

func wantGuidesBeforeTheReference(p *page) {
	p.c.t.Helper()
	isReference := regexp.MustCompile(`^docs/(reference/|settings$|README$)`).MatchString
	isLeftOut := regexp.MustCompile(`^(CHANGELOG|ARCHITECTURE|CONTRIBUTING|PROTOCOL|docs/(dev|results)|test)`)

	for _, query := range []string{"failback", "rehearsal", "keepalived"} {
		pages := p.searchResults(query)
		guides := slices.DeleteFunc(slices.Clone(pages), isReference)
		if len(guides) == 0 || !slices.Equal(guides, pages[:len(guides)]) {
			p.c.t.Errorf("the results for %q are %q, want the guides first", query, pages)
		}
		if slices.ContainsFunc(pages, isLeftOut.MatchString) {
			p.c.t.Errorf("the results for %q are %q, want only pages for users", query, pages)
		}
	}
}

func TestSiteShowsAllDiagramsAndImages(t *testing.T) {
	repository := newCheckout(t)
	root := "file://" + repository.mustMakeSite() + "/"
	c := startChromium(t)

	grep := exec.CommandContext(t.Context(), "git", "grep", "--untracked", "-lE", "```mermaid|!\\[", "--", "*.md")
	grep.Dir = repository.dir
	names, err := grep.Output()
	if err != nil {
		t.Fatalf("finding the pages with diagrams or images: %v", err)
	}

	for name := range strings.FieldsSeq(string(names)) {
		markdown, err := os.ReadFile(filepath.Join(repository.dir, name))
		if err != nil {
			t.Fatal(err)
		}
		diagrams := strings.Count(string(markdown), "```mermaid")

		p := c.open(root + strings.TrimSuffix(name, ".md") + ".html")
		p.awaitTrue(element("main"))
		p.awaitTrue("document.querySelectorAll('.diagram > svg').length == " + strconv.Itoa(diagrams))
		p.awaitTrue("[...document.images].every(image => image.naturalWidth > 0)")
		if faults := p.faults(root); len(faults) > 0 {
			t.Errorf("faults of %s = %q, want none", name, faults)
		}
	}
}

func TestSiteHasTheLinksAndAnchorsOfGitHub(t *testing.T) {
	repository := newCheckout(t)
	repository.addPage("examples/new.md", "# New\n## 6.1 `run` --force, a_b & Go's\n## Twice\n## Twice\n"+
		"## GET /{key}\n```\n# ${HOME}\n```\n"+
		"[file](../go.mod#L3) [folder](../cache) [page](../docs/setup.md#who-votes)\n")

	built, err := os.ReadFile(filepath.Join(repository.mustMakeSite(), "examples", "new.html"))
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		`id="61-run---force-a_b--gos"`,
		`id="twice-1"`,
		`id="get-key"`,
		`# ${HOME}`,
		`href="https://github.com/acme/ha/blob/v1.2.3/go.mod#L3"`,
		`href="https://github.com/acme/ha/tree/v1.2.3/cache"`,
		`href="../docs/setup.html#who-votes"`,
	} {
		if !strings.Contains(string(built), want) {
			t.Errorf("the page lacks %s", want)
		}
	}
}

func TestSiteIsNotBuiltWithABrokenLink(t *testing.T) {
	repository := newCheckout(t)
	repository.addPage("new.md", "# New\n[page](gone.md) [section](README.md#gone) [own section](#gone)\n"+
		"[code](cache/gone.go) ![image](gone.png) ![foreign image](https://example.com/a.png)\n")

	out, err := repository.makeSite()
	if err == nil {
		t.Error("make site has succeeded, want a failure")
	}
	for _, want := range []string{
		"new.md: the repository has no gone.md",
		"new.md: README.md has no section #gone",
		"new.md: new.md has no section #gone",
		"new.md: the repository has no cache/gone.go",
		"new.md: the repository has no gone.png",
		"new.md: the image https://example.com/a.png has to be a file of the repository",
	} {
		if !strings.Contains(string(out), want) {
			t.Errorf("the output lacks %q:\n%s", want, out)
		}
	}
}
