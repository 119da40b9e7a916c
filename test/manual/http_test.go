package manual

import (
	"encoding/json"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// The following types are the parts of an OpenAPI document that the page shows.
type (
	schema struct {
		Ref        string `json:"$ref"`
		Type       string
		Enum       []any
		Default    any
		Items      *schema
		OneOf      []schema
		Properties map[string]schema
		Required   []string
	}
	body struct {
		Content map[string]struct{ Schema schema }
	}
	operation struct {
		Summary    string
		Parameters []struct {
			Name, In, Description string
			Schema                schema
		}
		RequestBody body
		Responses   map[string]body
	}
	document struct {
		Paths      map[string]map[string]operation
		Components struct{ Schemas map[string]schema }
	}
)

func (s schema) String() string {
	switch {
	case s.Ref != "":
		return fmt.Sprintf("[%s](#%s)", filepath.Base(s.Ref), anchor(filepath.Base(s.Ref)))
	case s.Items != nil:
		return "array of " + s.Items.String()
	case s.OneOf != nil:
		return fmt.Sprint(s.OneOf[0], " or ", s.OneOf[1])
	case s.Enum != nil:
		return Code(strings.Fields(strings.Trim(fmt.Sprint(s.Enum), "[]"))...)
	case s.Type == "":
		return "any JSON"
	}
	return s.Type
}

func (b body) describe(title string) (text string) {
	for _, kind := range slices.Sorted(maps.Keys(b.Content)) {
		text += fmt.Sprintf("\n- %s: %s (`%s`)", title, b.Content[kind].Schema, kind)
	}
	return text
}

// TestReference describes the HTTP API by admin/openapi.json, and its fields by their comments in the Go types.
func TestReference(t *testing.T) {
	var api document
	if err := json.Unmarshal([]byte(read(t, "admin/openapi.json")), &api); err != nil {
		t.Fatal(err)
	}
	page := "# HTTP API\n\nEach instance serves the API on its Unix socket, and over TCP if `failover.admin.listen` " +
		"is set. [monitor.md](../monitor.md#the-http-api) has examples, and " +
		"[SECURITY.md](../../SECURITY.md#the-http-api-over-tcp) says who may do what. " +
		"Later releases may add fields to the answers.\n\n[Routes](#routes) · [Errors](#errors) · [Types](#types)\n" +
		"\n## Routes\n"
	for _, path := range slices.Sorted(maps.Keys(api.Paths)) {
		for _, method := range []string{"get", "put", "post", "delete"} {
			if op, ok := api.Paths[path][method]; ok && !isAsset(path) {
				page += fmt.Sprintf("\n### %s %s\n\n%s", strings.ToUpper(method), path, op.describe())
			}
		}
	}
	page += "\n## Errors\n\nAn error is a [Problem](#problem) as in RFC 9457.\n" + Header("status", "`kind`", "meaning")
	kinds := regexp.MustCompile(`(?m)Kind = "(.*)" +// (.*): (\d{3})$`)
	for _, m := range kinds.FindAllStringSubmatch(read(t, "admin/fault.go"), -1) {
		page += Row(m[3], Code(m[1]), m[2])
	}
	page += "\n## Types\n\nFields in bold are always present.\n"
	comments := fieldComments(t, "admin", "internal/flowapi")
	for _, name := range slices.Sorted(maps.Keys(api.Components.Schemas)) {
		s := api.Components.Schemas[name]
		page += "\n### " + name + "\n" + Header("field", "type", "meaning")
		for _, field := range slices.Sorted(maps.Keys(s.Properties)) {
			title := Code(field)
			if slices.Contains(s.Required, field) {
				title = "**" + title + "**"
			}
			page += Row(title, s.Properties[field].String(), comments[strings.ToLower(name)+"."+field])
		}
	}
	Generated(t, "docs/reference/http.md", page)
}

// isAsset reports whether a path is a script or the style sheet of the dashboard.
func isAsset(path string) bool { return slices.Contains([]string{".js", ".css"}, filepath.Ext(path)) }

func (op operation) describe() string {
	text := op.Summary + ".\n" + op.RequestBody.describe("Request") + op.Responses["200"].describe("Response")
	for _, p := range op.Parameters {
		if p.In != "query" {
			continue
		}
		text += fmt.Sprintf("\n- `?%s=` (%s): %s", p.Name, p.Schema, p.Description)
		if p.Schema.Default != nil {
			text += fmt.Sprintf(" (default: %v)", p.Schema.Default)
		}
	}
	return text + "\n"
}

// fieldComments returns the comments of the struct fields in the folders, by the type in lower case, a dot, and the
// field's name in JSON.
func fieldComments(t *testing.T, dirs ...string) map[string]string {
	t.Helper()
	comments := map[string]string{}
	for _, dir := range dirs {
		entries, err := os.ReadDir(filepath.Join(Root(t), dir))
		if err != nil {
			t.Fatal(err)
		}
		for _, e := range entries {
			if !strings.HasSuffix(e.Name(), ".go") || strings.HasSuffix(e.Name(), "_test.go") {
				continue
			}
			file, err := parser.ParseFile(token.NewFileSet(), "", read(t, dir+"/"+e.Name()), parser.ParseComments)
			if err != nil {
				t.Fatal(err)
			}
			for node := range ast.Preorder(file) {
				if spec, ok := node.(*ast.TypeSpec); ok {
					addComments(comments, spec)
				}
			}
		}
	}
	return comments
}

var goLink = regexp.MustCompile(`\[([A-Za-z.]+)\]`)

func addComments(comments map[string]string, spec *ast.TypeSpec) {
	fields, ok := spec.Type.(*ast.StructType)
	if !ok {
		return
	}
	for _, f := range fields.Fields.List {
		if f.Tag != nil {
			name, _, _ := strings.Cut(reflect.StructTag(strings.Trim(f.Tag.Value, "`")).Get("json"), ",")
			text := goLink.ReplaceAllString(f.Doc.Text()+f.Comment.Text(), "$1")
			comments[strings.ToLower(spec.Name.Name)+"."+name] = text
		}
	}
}
