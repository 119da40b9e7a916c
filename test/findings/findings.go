// Package findings keeps an example of each problem and piece of advice. The packages that word them call [Record],
// which stores them as scripts get them. A test of the command line then prints all of them into
// testdata/terminal.golden. `make reference` writes these files again.
package findings

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/advice/finding"
	"github.com/interlok-ha/interlok-ha/test/manual"
)

// These limits keep a finding readable.
const (
	maxSummaryLength = 200
	maxHeadingLength = 120 // This is the part of a summary before its cause, which follows a colon.
	maxSentenceWords = 30
)

// Record checks the style of the calling package's findings, and compares them with the stored ones. If the
// package includes the findings of other packages, otherDirs has the folders of those.
func Record(t *testing.T, name string, all []admin.Finding, otherDirs ...string) {
	t.Helper()
	var text bytes.Buffer
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false)

	seen := map[admin.Finding]bool{}
	for _, f := range all {
		if seen[f] {
			continue
		}
		seen[f] = true

		checkStyle(t, f)
		for _, rule := range brokenRules(f, name == "cluster" || name == "edits") {
			t.Errorf("%q %s", f.Summary, rule)
		}

		if err := encoder.Encode(f); err != nil {
			t.Fatal(err)
		}
	}

	for _, dir := range append(otherDirs, ".") {
		checkAllShown(t, dir, all)
	}
	Compare(t, name+".jsonl", text.String())
}

var (
	placeholder = regexp.MustCompile(`\b(ID|NAME|FILE)\b|%!`)
	dangerous   = regexp.MustCompile(`--force|switchover| rm | cancel |fence confirm`)
	// summaryInSource matches the first literal sentence in a call that begins a finding.
	summaryInSource = regexp.MustCompile(`\b(?:Describe|report|problem)\((?:[^"{]|"[^"]*[^".?]"|"")*?"([^"]+[.?])"`)
	verb            = regexp.MustCompile(`%[\\.\d]*[a-z]`)
)

// checkStyle checks the rules that hold for each finding.
func checkStyle(t *testing.T, f admin.Finding) {
	t.Helper()
	remedies := f.Remedies.Items()
	if f.Summary == "" || len(f.Summary) > maxSummaryLength {
		t.Errorf("%s has the summary %q, want 1 to %d bytes", f.Code, f.Summary, maxSummaryLength)
	}
	if heading, _, _ := strings.Cut(f.Summary, ": "); len(heading) > maxHeadingLength {
		t.Errorf("%s has the summary %q, want up to %d bytes before a colon", f.Code, f.Summary, maxHeadingLength)
	}
	if len(remedies) == 0 || remedies[0].Risk != "" {
		t.Errorf("%q has the remedies %s, want a safe one first", f.Summary, f.Remedies)
	}

	rebuilt := f
	finding.SetRemedies(&rebuilt, remedies)
	if f.Text != rebuilt.Text {
		t.Errorf("%s has the text %q, want its summary and first remedy %q", f.Code, f.Text, rebuilt.Text)
	}

	prose := f.Summary + " " + f.Detail
	for _, r := range remedies {
		prose += " " + r.Text + " " + r.Risk
		if placeholder.MatchString(r.Command) || (r.Command == "") != (r.On == "") {
			t.Errorf("%q advises %q on %q, want real names and a place", f.Summary, r.Command, r.On)
		}

		callsOffHandover := strings.Contains(r.Command, " --cancel")
		if dangerous.MatchString(r.Command) && !callsOffHandover && r.Risk == "" {
			t.Errorf("%q advises %q, want its risk too", f.Summary, r.Command)
		}
	}

	for sentence := range strings.SplitSeq(prose, ". ") {
		if len(strings.Fields(sentence)) > maxSentenceWords || strings.Contains(sentence, "%!") {
			t.Errorf("%q has the sentence %q, want a formatted one of up to %d words",
				f.Summary, sentence, maxSentenceWords)
		}
	}
}

// checkAllShown reports each summary in the calling package's source that has no example.
func checkAllShown(t *testing.T, dir string, all []admin.Finding) {
	t.Helper()
	files, _ := filepath.Glob(filepath.Join(dir, "*.go")) // The pattern is valid.
	for _, file := range files {
		if strings.HasSuffix(file, "_test.go") {
			continue
		}
		for _, match := range summaryInSource.FindAllStringSubmatch(read(t, file), -1) {
			summary := regexp.MustCompile(verb.ReplaceAllString(regexp.QuoteMeta(match[1]), ".*"))
			if !slices.ContainsFunc(all, func(f admin.Finding) bool { return summary.MatchString(f.Summary) }) {
				t.Errorf("%s has the summary %q, want an example of it", file, match[1])
			}
		}
	}
}

// All returns the stored findings of all packages.
func All(t *testing.T) (all []admin.Finding) {
	t.Helper()
	files, _ := filepath.Glob(pathOf(t, "*.jsonl")) // Without files, the caller's comparison fails.
	for _, file := range files {
		for line := range strings.Lines(read(t, file)) {
			var f admin.Finding
			if err := json.Unmarshal([]byte(line), &f); err != nil {
				t.Fatal(err)
			}
			all = append(all, f)
		}
	}
	return all
}

// Compare compares a text with a stored file. If UPDATE_GOLDEN is set, it writes that file first.
func Compare(t *testing.T, file, text string) {
	t.Helper()
	if os.Getenv("UPDATE_GOLDEN") != "" {
		if err := os.WriteFile(pathOf(t, file), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}

	if read(t, pathOf(t, file)) != text {
		t.Errorf("%s differs from the code: run `make reference`, and read the result", file)
	}
}

func pathOf(t *testing.T, file string) string {
	return filepath.Join(manual.Root(t), "test", "findings", "testdata", file)
}

func read(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}
