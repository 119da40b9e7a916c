package weave

import (
	"bytes"
	"fmt"
	"go/ast"
	"go/token"
	"hash/crc32"
	"slices"
	"strings"
)

// prefix starts every identifier that Weave inserts. It is short because inserted code lengthens a line, and
// the compiler tracks columns only up to 255.
const prefix = "ilha_"

// wovenName is the name under which a changed file imports package woven.
const wovenName = prefix + "w"

// insertion is one edit of a source file. It inserts text at an offset, and may delete old text there.
type insertion struct {
	at, cut    int // offset in the file, and how many bytes of old text are replaced
	text       string
	statements bool // whether the text consists of statements
}

// rewriter inserts the calls that report steps into one source file. To preserve line numbers, it inserts no
// line breaks; new declarations go into tail, which is appended to the file.
type rewriter struct {
	fset       *token.FileSet
	file       *file
	insertions []insertion
	tail       strings.Builder
}

// rewrite returns the text of the source file f, with calls inserted that report the start and end of each
// function in points. wovenPath is the import path of package woven.
func rewrite(fset *token.FileSet, f *file, wovenPath string, points []*Point) []byte {
	return newRewriter(fset, f, wovenPath, points).text()
}

// rewriteForCover is like rewrite, but the text has comments in place of the inserted statements. The list has each
// comment, followed by its statements.
func rewriteForCover(fset *token.FileSet, f *file, wovenPath string, points []*Point) (text []byte, replace []string) {
	r := newRewriter(fset, f, wovenPath, points)
	for i := range r.insertions {
		if in := &r.insertions[i]; in.statements {
			comment := fmt.Sprintf("/*%s%d*/", prefix, i)
			replace = append(replace, comment, in.text)
			in.text = comment
		}
	}
	return r.text(), replace
}

// newRewriter collects the insertions for a file: the import of package woven, and a variable and the calls for each
// step.
func newRewriter(fset *token.FileSet, f *file, wovenPath string, points []*Point) *rewriter {
	r := &rewriter{fset: fset, file: f}
	r.insert(f.ast.Name.End(), fmt.Sprintf("; import %s %q", wovenName, wovenPath))

	mark := crc32.ChecksumIEEE([]byte(f.name)) // makes the inserted names different in each file of a package
	for i, p := range points {
		step := fmt.Sprintf("%s%d_%08x", prefix, i, mark)
		option := p.Repetition
		if p.Fenced {
			option = "fence"
		}
		fmt.Fprintf(&r.tail, "\nvar %s = %s.New(%q, %q, %q)\n", step, wovenName, p.Kind, p.Name, option)
		r.weave(p, step)
	}
	return r
}

func (r *rewriter) offset(pos token.Pos) int { return r.fset.File(pos).Offset(pos) }

func (r *rewriter) insert(pos token.Pos, text string) {
	r.insertions = append(r.insertions, insertion{at: r.offset(pos), text: text})
}

// prepend inserts statements at the beginning of a function.
func (r *rewriter) prepend(d *ast.FuncDecl, statements string) {
	r.insertions = append(r.insertions, insertion{at: r.offset(d.Body.Lbrace + 1), text: statements, statements: true})
}

// weave inserts the statements that report a function's start and end, and that return early if it is refused. step is
// the name of the variable with its woven.Step.
func (r *rewriter) weave(p *Point, step string) {
	d := p.decl
	params := r.ensureNames(d.Type.Params, "p", p.ctx, p.message)

	id := "nil"
	if p.id != "" {
		id = "func() " + wovenName + ".String { return " + fmt.Sprintf(p.id, params[p.message]) + " }"
	}
	outer := "nil"
	inner := "_"
	if p.ctx >= 0 {
		outer = params[p.ctx]
		inner = outer
	}
	begin := fmt.Sprintf("%s.Begin(%s, %s)", step, outer, id)

	result := ""
	end := "nil"
	if p.returnsError {
		last := d.Type.Results.NumFields() - 1
		result = r.ensureNames(d.Type.Results, "r", last)[last]
		end = "&" + result
	}

	refusal := "_"
	check := ""
	if p.mayBeRefused() {
		refusal = result
		check = " if " + result + " != nil { return };"
	}

	// Parameters and results are declared in the function's block, so := assigns to them.
	const span = prefix + "s"
	r.prepend(d, fmt.Sprintf(" %s, %s, %s := %s;%s defer %s.End(%s);", inner, span, refusal, begin, check, span, end))
}

// ensureNames returns the names of a function's parameters or results. The last arguments are the indexes of
// those that inserted code refers to. If one of these is unnamed or "_", it gets a generated name.
func (r *rewriter) ensureNames(list *ast.FieldList, kind string, needed ...int) []string {
	var all []string
	if list.NumFields() > 0 && len(list.List[0].Names) == 0 {
		if slices.Max(needed) < 0 {
			return make([]string, list.NumFields())
		}
		for i, f := range list.List {
			name := "_"
			if slices.Contains(needed, i) {
				name = fmt.Sprintf("%s%s%d", prefix, kind, i)
			}
			all = append(all, name)
			r.insert(f.Type.Pos(), name+" ")
		}

		// A single result without parentheses needs them once it has a name.
		if !list.Opening.IsValid() {
			f := list.List[0]
			r.insertions[len(r.insertions)-1].text = "(" + r.insertions[len(r.insertions)-1].text
			r.insert(f.Type.End(), ")")
		}
		return all
	}

	for _, f := range list.List {
		for _, id := range f.Names {
			name := id.Name
			if n := len(all); name == "_" && slices.Contains(needed, n) {
				name = fmt.Sprintf("%s%s%d", prefix, kind, n)
				r.insertions = append(r.insertions, insertion{at: r.offset(id.Pos()), cut: len(id.Name), text: name})
			}
			all = append(all, name)
		}
	}
	return all
}

// text returns the source with the insertions applied. A /*line*/ directive after each insertion restores the
// original position for the compiler. No directives are added if the file already has some, as generated
// files do; line numbers are then still correct, but columns are not.
func (r *rewriter) text() []byte {
	columns := !bytes.Contains(r.file.text, []byte("//line ")) && !bytes.Contains(r.file.text, []byte("/*line "))
	slices.SortStableFunc(r.insertions, func(a, b insertion) int { return a.at - b.at })
	tf := r.fset.File(r.file.ast.Package)

	var b bytes.Buffer
	from := 0
	name := r.file.name
	for i, in := range r.insertions {
		b.Write(r.file.text[from:in.at])
		b.WriteString(in.text)
		from = in.at + in.cut
		if i+1 < len(r.insertions) && r.insertions[i+1].at == in.at {
			continue
		}
		if columns {
			at := tf.PositionFor(tf.Pos(from), false)
			fmt.Fprintf(&b, "/*line %s:%d:%d*/", name, at.Line, at.Column)
			name = "" // an empty name means the file of the previous comment
		}
	}

	b.Write(r.file.text[from:])
	b.WriteString(r.tail.String())
	return b.Bytes()
}
