package weave

import (
	"errors"
	"fmt"
	"go/ast"
	"go/token"
	"go/types"
	"slices"
	"strings"
)

// Point is a function that becomes a step: the changed program reports each call of it.
type Point struct {
	Pos    token.Position
	Func   string // name of the function, such as Validate.Process
	Kind   string // kind of the step: workflow, channel, consumer, service or producer
	Name   string // name of the step
	Fenced bool   // whether the step has the option profiler.Fence
	// Repetition is the word once or again of a workflow, or "".
	Repetition string
	// IDOrigin says in words where the id of the step's message comes from.
	IDOrigin string

	file *file
	decl *ast.FuncDecl
	// ctx and message are the positions of the context and of the message among the parameters, from 0. A position is
	// -1 if there is no such parameter.
	ctx, message int
	// id is a Go expression for the message's id, in which %s is the message. It is empty if no parameter has an id.
	id           string
	returnsError bool // whether the last result of the function is an error
}

// String describes the function and its step in one line of text.
func (p *Point) String() string {
	option := ""
	switch {
	case p.Fenced:
		option = ", with Fence"
	case p.Repetition != "":
		option = ", with " + repetitions[p.Repetition]
	}
	return fmt.Sprintf("%s: %s is %s %s%s", p.Pos, p.Func, p.Kind, p.Name, option)
}

// Warning says why a function did not become a step, or describes an effect that its author may not expect.
type Warning struct {
	Pos  token.Position
	Text string
}

// String returns the warning in the format of a compiler error.
func (w Warning) String() string { return fmt.Sprintf("%s: %s", w.Pos, w.Text) }

var kinds = []string{"workflow", "channel", "consumer", "service", "producer"}

// repetitions maps each word that declares what a repeated id means to the option of package profiler.
var repetitions = map[string]string{"once": "Once", "again": "Again"}

// kindByMethod maps the method names that Weave recognises to the kind of step that such a method becomes.
var kindByMethod = map[string]string{"DoService": "service", "Produce": "producer", "OnMessage": "workflow"}

// kindByInterface maps the interface names that Weave recognises to the kind of step that their methods
// become.
var kindByInterface = map[string]string{"Service": "service", "Producer": "producer", "Workflow": "workflow"}

// stepInterface is an interface whose name Weave recognises, such as Service. Weave turns the methods that
// implement it into steps.
type stepInterface struct {
	kind  string
	named *types.Named
	iface *types.Interface
}

// finder collects the functions that become steps, and the warnings and refusals about them.
type finder struct {
	*loader
	interfaces []stepInterface
	points     []*Point
	warnings   []Warning
	refusals   []error // refusals names each function that would run unprotected.
}

func (f *finder) warn(pos token.Pos, format string, args ...any) {
	f.warnings = append(f.warnings, Warning{f.fset.Position(pos), fmt.Sprintf(format, args...)})
}

func (f *finder) refuse(pos token.Pos, format string, args ...any) {
	f.refusals = append(f.refusals, fmt.Errorf("%s: %s", f.fset.Position(pos), fmt.Sprintf(format, args...)))
}

// omit says why a function cannot become a step. That fails the build if the step is more than a measurement.
func (f *finder) omit(p *Point, why string) {
	report := f.warn
	if p.mayBeRefused() {
		report = f.refuse
	}
	report(p.decl.Name.Pos(), "%s cannot be woven: %s", p.Func, why)
}

// mayBeRefused reports whether the cluster can refuse the step, which then has to return an error.
func (p *Point) mayBeRefused() bool { return p.Kind == "workflow" || p.Kind == "producer" }

// find returns the functions that become steps, in the order in which they appear in the packages. Its error lists the
// functions that it refuses.
func (l *loader) find(pkgs []*source) ([]*Point, []Warning, error) {
	f := &finder{loader: l}
	seen := map[*types.Package]bool{}
	for _, s := range pkgs {
		f.collectInterfaces(s.types, seen)
		for _, p := range s.types.Imports() {
			f.collectInterfaces(p, seen)
		}
	}

	for _, s := range pkgs {
		from := len(f.points)
		for _, file := range s.files {
			for _, d := range file.ast.Decls {
				if d, ok := d.(*ast.FuncDecl); ok {
					f.addIfStep(file, d)
				}
			}
		}
		assignNames(s.Name, f.points[from:])
		f.refuseUndeclared(s, f.points[from:])
	}
	return f.points, f.warnings, errors.Join(f.refusals...)
}

// collectInterfaces adds the package's interfaces called Service, Producer or Workflow to f.interfaces.
func (f *finder) collectInterfaces(p *types.Package, seen map[*types.Package]bool) {
	if seen[p] {
		return
	}

	seen[p] = true
	for word, kind := range kindByInterface {
		obj, ok := p.Scope().Lookup(word).(*types.TypeName)
		if !ok {
			continue
		}
		named, ok := types.Unalias(obj.Type()).(*types.Named)
		if !ok {
			continue
		}
		if iface, ok := named.Underlying().(*types.Interface); ok && iface.NumMethods() > 0 {
			f.interfaces = append(f.interfaces, stepInterface{kind, named, iface})
		}
	}
}

// addIfStep adds the function to f.points if its directive or its signature and name make it a step.
func (f *finder) addIfStep(file *file, d *ast.FuncDecl) {
	obj, ok := f.info.Defs[d.Name].(*types.Func)
	if !ok || d.Body == nil || d.Name.Name == "_" {
		return
	}

	words, at, marked := directive(d)
	if marked && words == nil {
		return // the function has the directive //profiler:skip
	}

	sig := obj.Signature()
	p := &Point{Pos: f.fset.Position(d.Name.Pos()), Func: d.Name.Name, file: file, decl: d, ctx: -1, message: -1}
	if t := receiver(sig); t != nil {
		p.Func = t.Obj().Name() + "." + p.Func
	}
	p.readSignature(sig)

	switch {
	case marked:
		if !f.applyDirective(p, words, at) {
			return
		}
	case !p.isStep() || receiver(sig) == nil:
		return
	default:
		p.Kind = f.kindOf(obj)
		if p.Kind == "" {
			return
		}
	}

	if why := p.obstacle(); why != "" {
		f.omit(p, why)
		return
	}
	if p.id == "" && p.Kind == "workflow" {
		f.warn(at, "%s has no message with an id: a successor cannot recognise what was done", p.Func)
	}

	// Outside a workflow, a fenced step is a message of its own. A producer without a context must not become one,
	// because it may be sending a parcel, of which its workflow's record would then say nothing.
	canBeFenced := p.Kind == "producer" && p.ctx >= 0
	p.Fenced = canBeFenced && (p.Fenced || f.cfg.Fence)

	p.IDOrigin = p.describeID(sig)
	f.points = append(f.points, p)
}

// obstacle returns why the function cannot become a step, with the remedy, or "" if it can.
func (p *Point) obstacle() string {
	switch {
	case imports(p.file.ast, "C"):
		return "its file uses cgo; move it to another file"
	case p.ctx < 0 && p.id == "" && p.Kind != "workflow":
		return "it has neither a context nor a message with an id; pass it the context of its workflow"
	case p.Kind == "producer" && !p.returnsError:
		return "a producer must not run unless its start is committed, and this one cannot report that; " +
			"add error as its last result, or mark it as a service if it only needs timing"
	case p.Kind == "workflow" && !p.returnsError:
		return "a workflow fails unless its end is committed, and this one cannot report that; " +
			"add error as its last result, and acknowledge the message only if that is nil"
	}
	return ""
}

// describeID says where the id of the step's message comes from.
func (p *Point) describeID(sig *types.Signature) string {
	switch {
	case p.id == "" && p.Kind == "workflow":
		return "its id is generated"
	case p.id == "":
		return "its id is that of the calling workflow"
	}

	param := sig.Params().At(p.message)
	name := param.Name()
	if name == "" || name == "_" {
		name = "(" + types.TypeString(param.Type(), (*types.Package).Name) + ")"
	}

	id := p.id[strings.Index(p.id, "%s"):] // leave out a conversion
	if strings.HasPrefix(p.id, prefix) {
		id = strings.TrimSuffix(id, ")")
	}

	if p.ctx >= 0 && (p.Kind == "producer" || p.Kind == "service") {
		return "its id is that of the calling workflow, or else " + fmt.Sprintf(id, name)
	}
	return "its id is " + fmt.Sprintf(id, name)
}

// applyDirective sets the name, the kind and the options of p from the arguments of a //profiler:step directive. If the
// directive is invalid, it refuses the function and returns false.
func (f *finder) applyDirective(p *Point, words []string, at token.Pos) bool {
	p.Name = words[0]
	p.Kind = "service"
	for _, w := range words[1:] {
		switch {
		case slices.Contains(kinds, w):
			p.Kind = w
		case w == "fence":
			p.Fenced = true
		case repetitions[w] != "" && p.Repetition != "":
			f.refuse(at, "%s cannot be woven: it takes only one of the words once and again", p.Func)
			return false
		case repetitions[w] != "":
			p.Repetition = w
		default:
			f.refuse(at, "%s cannot be woven: %q is none of %s, fence, once, again",
				p.Func, w, strings.Join(kinds, ", "))
			return false
		}
	}

	if p.Repetition != "" && p.Kind != "workflow" {
		f.refuse(at, "%s cannot be woven: only a workflow takes the word %s", p.Func, p.Repetition)
		return false
	}

	if p.Fenced && p.Kind == "service" && !slices.Contains(words[1:], "service") {
		p.Kind = "producer"
	}

	if p.Fenced && p.Kind != "producer" {
		f.refuse(at, "%s cannot be woven: only a producer takes the option Fence; delete the word fence", p.Func)
		return false
	}
	return true
}

// directive looks for a //profiler:step or //profiler:skip directive in the function's doc comment. words
// contains the arguments of a step directive, and is nil for a skip directive.
func directive(d *ast.FuncDecl) (words []string, at token.Pos, ok bool) {
	if d.Doc == nil {
		return nil, 0, false
	}
	for _, c := range d.Doc.List {
		if c.Text == "//profiler:skip" {
			return nil, c.Pos(), true
		}
		rest, found := strings.CutPrefix(c.Text, "//profiler:step")
		endsWord := rest == "" || rest[0] == ' ' || rest[0] == '\t'
		if found && endsWord {
			words = strings.Fields(rest)
			if len(words) == 0 {
				words = []string{""} // the directive contains no name, so the step gets its name later
			}
			return words, c.Pos(), true
		}
	}
	return nil, 0, false
}

// readSignature records in p which of the function's parameters are the context and the message, and whether
// its last result is an error.
func (p *Point) readSignature(sig *types.Signature) {
	params := sig.Params()
	for i := range params.Len() {
		t := params.At(i).Type()
		if p.ctx < 0 && types.Unalias(t).String() == "context.Context" {
			p.ctx = i
			continue
		}
		if p.id == "" && (!sig.Variadic() || i < params.Len()-1) {
			if id := idOf(t, params.At(i).Pkg()); id != "" {
				p.message = i
				p.id = id
			}
		}
	}

	if n := sig.Results().Len(); n > 0 {
		p.returnsError = types.Identical(sig.Results().At(n-1).Type(), types.Universe.Lookup("error").Type())
	}
}

// isStep reports whether the method's signature qualifies it as a step without a directive: it takes a
// context and a message first, and returns an error last.
func (p *Point) isStep() bool { return p.ctx == 0 && p.message == 1 && p.returnsError }

// kindOf returns the kind of step for a method, judged by the interface that it implements or else by its
// name. It returns "" if the method is not a step.
func (f *finder) kindOf(m *types.Func) string {
	t := receiver(m.Signature())
	for _, c := range f.interfaces {
		if types.NewMethodSet(c.iface).Lookup(m.Pkg(), m.Name()) != nil && implements(t, c) {
			return c.kind
		}
	}
	return kindByMethod[m.Name()]
}

// implements reports whether t or a pointer to t implements the interface of c. If t or the interface has
// type parameters, only the names of the methods and the numbers of their parameters and results are
// compared.
func implements(t *types.Named, c stepInterface) bool {
	if t.TypeParams().Len() == 0 && c.named.TypeParams().Len() == 0 {
		return types.Implements(t, c.iface) || types.Implements(types.NewPointer(t), c.iface)
	}

	set := types.NewMethodSet(types.NewPointer(t))
	for want := range c.iface.Methods() {
		m := set.Lookup(want.Pkg(), want.Name())
		if m == nil {
			return false
		}

		has := m.Obj().(*types.Func).Signature()
		needs := want.Signature()
		if has.Params().Len() != needs.Params().Len() || has.Results().Len() != needs.Results().Len() {
			return false
		}
	}
	return true
}

// receiver returns the named type that a method belongs to, or nil.
func receiver(sig *types.Signature) *types.Named {
	if sig.Recv() == nil {
		return nil
	}
	t := types.Unalias(sig.Recv().Type())
	if p, ok := t.(*types.Pointer); ok {
		t = types.Unalias(p.Elem())
	}
	n, _ := t.(*types.Named)
	return n
}

// idOf returns a Go expression for the id of a message of type t, as a string. In the expression %s is
// the message. If the type has no id, idOf returns "".
func idOf(t types.Type, from *types.Package) string {
	for _, word := range []string{"ID", "Id", "GetID", "GetId", "MessageID", "UniqueID", "GetUniqueID", "UUID"} {
		obj, _, _ := types.LookupFieldOrMethod(t, true, from, word)
		switch obj := obj.(type) {
		case *types.Func:
			s := obj.Signature()
			if s.Params().Len() == 0 && s.Results().Len() == 1 {
				if as := stringConversion(s.Results().At(0).Type(), "%s."+word+"()"); as != "" {
					return as
				}
			}
		case *types.Var:
			if as := stringConversion(obj.Type(), "%s."+word); as != "" {
				return as
			}
		}
	}
	return ""
}

// stringConversion returns a Go expression that converts expr, of type t, to a string. It returns "" if t has no
// conversion.
func stringConversion(t types.Type, expr string) string {
	if types.Identical(t, types.Typ[types.String]) {
		return expr
	}
	if b, ok := t.Underlying().(*types.Basic); ok && b.Kind() == types.String {
		// The inserted code avoids string(...), because a parameter of the function may be called string.
		return wovenName + ".String(" + expr + ")"
	}

	obj, _, _ := types.LookupFieldOrMethod(t, false, nil, "String")
	if m, ok := obj.(*types.Func); ok && returnsOnlyString(m.Signature()) {
		return expr + ".String()"
	}

	if b, ok := t.Underlying().(*types.Basic); ok && b.Info()&types.IsInteger != 0 {
		return wovenName + ".Number(" + expr + ")"
	}
	return ""
}

// returnsOnlyString reports whether a function has the type func() string.
func returnsOnlyString(sig *types.Signature) bool {
	if sig.Params().Len() != 0 || sig.Results().Len() != 1 {
		return false
	}
	return types.Identical(sig.Results().At(0).Type(), types.Typ[types.String])
}

// imports reports whether a file imports the package with this path.
func imports(f *ast.File, path string) bool {
	return slices.ContainsFunc(f.Imports, func(s *ast.ImportSpec) bool { return s.Path.Value == `"`+path+`"` })
}

// assignNames gives a default name to each unnamed step of a package: "pkg.Func" for a function, and
// "pkg.Type" for a method. If a type has several steps, they are called "pkg.Type.Method". In package main,
// the prefix "pkg." is omitted.
func assignNames(pkg string, points []*Point) {
	count := map[string]int{}
	for _, p := range points {
		typ, _, _ := strings.Cut(p.Func, ".")
		count[typ]++
	}

	for _, p := range points {
		if p.Name != "" {
			continue
		}

		typ, _, ok := strings.Cut(p.Func, ".")
		p.Name = p.Func
		if ok && count[typ] == 1 {
			p.Name = typ
		}
		if pkg != "main" {
			p.Name = pkg + "." + p.Name
		}
	}
}
