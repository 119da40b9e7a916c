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
		Security    []map[string]any // the alternatives, of which an empty one needs no token
	}
	document struct {
		Paths      map[string]map[string]operation
		Components struct{ Schemas map[string]schema }
	}
)

func (s schema) String() string {
	switch {
	case s.Ref != "":
		return Code(filepath.Base(s.Ref))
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

// describe returns a sentence with the types that the body can have, or nothing if there is no body.
func (b body) describe(title string) string {
	var types []string
	for _, kind := range slices.Sorted(maps.Keys(b.Content)) {
		media, _, _ := strings.Cut(kind, ";")
		switch s := b.Content[kind].Schema; {
		case media == "application/json":
			types = append(types, s.String())
		case s.Type == "string":
			types = append(types, Code(media))
		default:
			types = append(types, s.String()+" as "+Code(media))
		}
	}
	if types == nil {
		return ""
	}
	return " " + title + ": " + strings.Join(types, ", or ") + "."
}

const introduction = "# HTTP API\n\n" +
	"Each instance serves the API on its Unix socket, and over TCP if `failover.admin.listen` is set. " +
	"[monitor.md](../monitor.md#the-http-api) has examples.\n\n" +
	"This page lists the [routes](#routes), the [errors](#errors) and [some JSON types](#types). The other types are " +
	"in [openapi.json](../../internal/admin/adminserver/openapi.json), which each instance serves at " +
	"`/v1/openapi.json`. The Go packages [admin](../../internal/admin) and " +
	"[flowapi](../../internal/workflow/flowapi) explain the fields: try `go doc ./internal/admin Status`. Later " +
	"releases may add fields to the answers. A parameter that several routes share is explained only at the first " +
	"route.\n\n" +
	"Over TCP, a route needs the API token from `failover.admin.token.file`, unless it has one of the following " +
	"access levels. [SECURITY.md](../../SECURITY.md) has the details, and the rules for the Unix socket.\n\n" +
	"| access | who may call |\n" +
	"|---|---|\n" +
	"| open | anybody, but a caller without a token gets " +
	"[only codes, counts and names](../../SECURITY.md#what-a-stranger-reads) |\n" +
	"| reader | a caller with the API token, or with [the reader's token](../../SECURITY.md#what-a-reader-reads), " +
	"which is in `failover.admin.reader.token.file` |\n"

// TestReference describes the HTTP API by internal/admin/adminserver/openapi.json, and the fields of some types by
// their comments in Go.
func TestReference(t *testing.T) {
	var api document
	if err := json.Unmarshal([]byte(read(t, "internal/admin/adminserver/openapi.json")), &api); err != nil {
		t.Fatal(err)
	}
	page := introduction + "\n## Routes\n"
	firstRoutes := map[string]string{}
	for _, path := range slices.Sorted(maps.Keys(api.Paths)) {
		for _, method := range []string{"get", "put", "post", "delete"} {
			if op, ok := api.Paths[path][method]; ok && !isAsset(path) {
				route := strings.ToUpper(method) + " " + path
				page += "\n### " + route + "\n\n" + op.describe() + op.describeParameters(route, firstRoutes)
			}
		}
	}
	page += "\n## Errors\n\n" +
		"The body of an error is a [Problem](#problem), as defined in RFC 9457.\n" +
		Header("status", "`kind`", "meaning")
	kinds := regexp.MustCompile(`(?m)Kind = "(.*)" +// (.*): (\d{3})$`)
	for _, m := range kinds.FindAllStringSubmatch(read(t, "internal/admin/fault.go"), -1) {
		page += Row(m[3], Code(m[1]), m[2])
	}
	page += "\n## Types\n\nFields in bold are required in a request, and always present in an answer.\n"
	comments := fieldComments(t, "internal/admin")
	for _, name := range []string{
		"DeliveryBegin", "EffectBegin", "EffectEnd", "DeliveryEnd", "DeliveryAnswer",
		"DeliveryRenewal", "RenewalAnswer", "Step", "Problem",
	} {
		s := api.Components.Schemas[name]
		page += "\n### " + name + "\n" + Header("field", "type", "meaning")
		for _, field := range slices.Sorted(maps.Keys(s.Properties)) {
			title := Code(field)
			if slices.Contains(s.Required, field) {
				title = "**" + title + "**"
			}
			meaning := comments[strings.ToLower(name)+"."+field]
			if meaning == "" {
				t.Errorf("the field %s of admin.%s has no comment for the reference", field, name)
			}
			page += Row(title, s.Properties[field].String(), meaning)
		}
	}
	Generated(t, "docs/reference/http.md", page)
}

// isAsset reports whether a path is a script or the style sheet of the dashboard.
func isAsset(path string) bool { return slices.Contains([]string{".js", ".css"}, filepath.Ext(path)) }

// access returns a sentence with the operation's access level, or nothing if the operation needs the API token.
func (op operation) access() string {
	needsNothing := func(schemes map[string]any) bool { return len(schemes) == 0 }
	if len(op.Security) == 0 || slices.ContainsFunc(op.Security, needsNothing) {
		return " Access: open."
	}

	admitsReader := func(schemes map[string]any) bool { return schemes["reader"] != nil }
	if slices.ContainsFunc(op.Security, admitsReader) {
		return " Access: reader."
	}
	return ""
}

func (op operation) describe() string {
	facts := op.access() + op.RequestBody.describe("Request") + op.Responses["200"].describe("Response")
	return op.Summary + ".\n\n" + strings.TrimSpace(facts) + "\n"
}

// describeParameters lists the parameters of the route's query. It explains each parameter once on the page, and later
// routes link to that place. firstRoutes maps each explanation to the route that has it.
func (op operation) describeParameters(route string, firstRoutes map[string]string) string {
	list := ""
	var links []string
	for _, p := range op.Parameters {
		if p.In != "query" {
			continue
		}

		item := fmt.Sprintf("\n- `?%s=` (%s): %s.", p.Name, p.Schema, p.Description)
		if p.Schema.Default != nil {
			item += fmt.Sprintf(" The default is %v.", p.Schema.Default)
		}

		if first, ok := firstRoutes[item]; ok {
			links = append(links, fmt.Sprintf("[`?%s=`](#%s)", p.Name, anchor(first)))
		} else {
			firstRoutes[item] = route
			list += item
		}
	}

	if links != nil {
		list += "\n- " + strings.Join(links, ", ")
	}
	if list == "" {
		return ""
	}
	return list + "\n"
}

// fieldComments returns the comments of the struct fields in the folder, by the type in lower case, a dot, and the
// field's name in JSON.
func fieldComments(t *testing.T, dir string) map[string]string {
	t.Helper()
	entries, err := os.ReadDir(filepath.Join(Root(t), dir))
	if err != nil {
		t.Fatal(err)
	}
	comments := map[string]string{}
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
