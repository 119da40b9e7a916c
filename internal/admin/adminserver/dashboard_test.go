package adminserver

import (
	"io/fs"
	"maps"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// The dashboard is there for whoever reaches the port, and its policy lets it
// load and ask nothing but this server.
func TestDashboard(t *testing.T) {
	s := serveTCP(t, Config{}, TCP{Token: token}, nil)
	for path, kind := range dashboardTypes {
		resp, body := s.do("GET", path, "")
		if resp.StatusCode != http.StatusOK || resp.Header.Get("Content-Type") != kind || body == "" {
			t.Errorf("%s: %d, %s, %d bytes", path, resp.StatusCode, resp.Header.Get("Content-Type"), len(body))
		}
		if got := resp.Header.Values("Content-Security-Policy"); !slices.Equal(got, []string{dashboardPolicy}) {
			t.Errorf("%s: Content-Security-Policy = %q, want %q", path, got, dashboardPolicy)
		}
		for name, want := range map[string]string{
			"X-Content-Type-Options": "nosniff",
			"Referrer-Policy":        "no-referrer",
			"X-Frame-Options":        "DENY",
			"Cache-Control":          "no-store",
		} {
			if got := resp.Header.Get(name); got != want {
				t.Errorf("%s: %s is %q", path, name, got)
			}
		}
	}
	for _, word := range []string{"unsafe", "*", "http:", "https:"} {
		if strings.Contains(dashboardPolicy, word) {
			t.Errorf("the policy has %q", word)
		}
	}
}

// Nothing of it is inline, or comes from elsewhere; nothing makes HTML of what
// others say; every id that the script asks for is in the page.
func TestDashboardFiles(t *testing.T) {
	text := map[string]string{}
	err := fs.WalkDir(dashboardFiles, "dashboard", func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		b, err := dashboardFiles.ReadFile(name)
		text[strings.TrimPrefix(name, "dashboard/")] = string(b)
		return err
	})
	if err != nil || len(text) != len(dashboardTypes) {
		t.Fatalf("%d files, %v", len(text), err)
	}
	for name, body := range text {
		for _, bad := range []string{"http:", "https:", `"//`, "innerHTML", "outerHTML", "insertAdjacentHTML", "document.write", "eval(", "new Function", "style=", "javascript:", "@import", "localStorage", "cookie"} {
			if strings.Contains(body, bad) {
				t.Errorf("%s has %s", name, bad)
			}
		}
	}
	page := text["index.html"]
	scripts := strings.Join(slices.Collect(maps.Values(text)), "\n")
	for _, inline := range []string{`<style`, `<script>`, `\son[a-z]+=`} {
		if regexp.MustCompile(inline).MatchString(page) {
			t.Errorf("the page has %s", inline)
		}
	}
	usesID := regexp.MustCompile(`\b(?:at|text|draw|rows|order|setHidden|drawPath)\("([a-z0-9-]+)"[,)]`)
	for _, m := range usesID.FindAllStringSubmatch(scripts, -1) {
		if !strings.Contains(page, `id="`+m[1]+`"`) {
			t.Errorf("the page has no id %s", m[1])
		}
	}
	for _, m := range regexp.MustCompile(`"(v1/[a-z./-]+)[?"]`).FindAllStringSubmatch(scripts, -1) {
		if strings.HasSuffix(m[1], "/") { // The script appends the name of an order.
			continue
		}
		if _, pattern := newAPI(Config{Node: newFakeNode()}, nil).mux.Handler(httptest.NewRequest("GET", "/"+m[1], nil)); pattern == "/" {
			t.Errorf("the script asks for %s, which is no path", m[1])
		}
	}
}

func TestDashboardHasWordsForAllThatCanBeDoneAboutAMessage(t *testing.T) {
	script, _ := dashboardFiles.ReadFile("dashboard/messages.js")
	for _, todo := range enums["CacheEntry.todo"] {
		if !strings.Contains(string(script), " "+todo+`: "`) {
			t.Errorf("the script has no words for %s", todo)
		}
	}
}

// What the dashboard is made of stays in it when it is asked for by HEAD, and
// on the Unix socket, which sets no headers of its own.
func TestDashboardOnTheSocket(t *testing.T) {
	w := httptest.NewRecorder()
	newAPI(Config{Node: newFakeNode()}, nil).ServeHTTP(w, httptest.NewRequest("HEAD", "/", nil))
	if w.Code != http.StatusOK || w.Header().Get("Content-Security-Policy") != dashboardPolicy {
		t.Errorf("HEAD /: got %d with %v, want 200 with the policy of the dashboard", w.Code, w.Header())
	}
}
