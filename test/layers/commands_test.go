package layers

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
)

// helpFields are the fields whose texts are part of the help, which is about no cluster in particular.
var helpFields = []string{"Example", "Help", "Long", "Short"}

// notAdvice names the constants and variables that mention a command, but do not advise it to anybody.
var notAdvice = []string{
	"fileHint",      // It says which subcommand writes backups.
	"problemTable",  // the source of a page of the manual
	"addressDropIn", // Written files name the subcommand that has written them, and later runs compare their texts.
	"leftText",
	"setupMark",
	"writtenBy",
	"settingsHeader",
}

// A command that is written into a sentence would act on a machine's first cluster, whichever cluster has printed it.
func TestNoStringHasACommand(t *testing.T) {
	const root = "../.."
	err := filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}

		name := entry.Name()
		isTestKit := strings.HasSuffix(name, "test") || name == "testdata" || name == "examples"
		if entry.IsDir() && (isTestKit || name == ".git" || name == "shell") {
			return filepath.SkipDir
		}
		if !strings.HasSuffix(name, ".go") || strings.HasSuffix(name, "_test.go") {
			return nil
		}

		for _, place := range commandsInStrings(t, path, nil) {
			t.Errorf("%s is in a string; make it a shell.Command, and print it for its cluster", place)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

func TestCommandsInStringsAreFound(t *testing.T) {
	for expression, want := range map[string]int{
		`"then run interlok-ha resume"`:              1,
		`"then run interlok-ha " + "resume" + name`:  1,
		`"see journalctl -u " + unit`:                1,
		`"run systemctl reload interlok-ha"`:         1,
		`"start it with interlok-ha run -- PROGRAM"`: 0,
		`"it calls systemctl, and fails"`:            0,
		`Command{Example: "interlok-ha resume"}`:     0,
	} {
		if got := commandsInStrings(t, "x.go", "package x; var text = "+expression); len(got) != want {
			t.Errorf("commands in %s = %q, want %d", expression, got, want)
		}
	}
}

var (
	subcommandInText = regexp.MustCompile(`interlok-ha ([a-z-]+)`)
	systemdInText    = regexp.MustCompile(`journalctl -|systemctl (-|add-wants|cat|daemon-reload|disable|edit|enable|` +
		`is-|kill|list-|mask|reload|reset-failed|restart|show |start|status|stop|unmask)`)
)

// commandsInStrings returns the place and the beginning of each command in the strings of a file. It reads the file if
// source is nil.
func commandsInStrings(t *testing.T, path string, source any) (found []string) {
	files := token.NewFileSet()
	file, err := parser.ParseFile(files, path, source, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}

	ast.Inspect(file, func(node ast.Node) bool {
		switch node := node.(type) {
		case *ast.KeyValueExpr:
			key, ok := node.Key.(*ast.Ident)
			return !ok || !slices.Contains(helpFields, key.Name)
		case *ast.ValueSpec:
			return !slices.Contains(notAdvice, node.Names[0].Name)
		case *ast.BasicLit, *ast.BinaryExpr:
			if command := commandIn(constantText(node)); command != "" {
				found = append(found, files.Position(node.Pos()).String()+": "+command)
				return false
			}
		}
		return true
	})
	return found
}

// constantText returns the text of a string or a sum of strings, with a question mark for each other operand.
func constantText(node ast.Node) string {
	switch node := node.(type) {
	case *ast.BasicLit:
		text, _ := strconv.Unquote(node.Value) // A number has no text.
		return text
	case *ast.BinaryExpr:
		return constantText(node.X) + constantText(node.Y)
	}
	return "?"
}

// commandIn returns the beginning of a command in a text that can act on the wrong cluster, or "".
func commandIn(text string) string {
	for _, match := range subcommandInText.FindAllStringSubmatch(text, -1) {
		// A subcommand that depends on the cluster is printed differently for a second one.
		command := shell.Interlok(shell.Literal(match[1]))
		if (shell.Target{Cluster: "second"}).Print(command) != (shell.Target{}).Print(command) {
			return match[0]
		}
	}
	return systemdInText.FindString(text)
}
