package main

import "fmt"

// statement is a part of a handler. A message has the same statements in each delivery.
type statement struct {
	// verb says what it does; see delivery.execute.
	verb string
	// name is that of its effect, undo or inner message.
	name string
	// context says how it derives its context; see derive.
	context string
	// onError is "return", "ignore", "retry", "give-up", or "join", which goes on and returns the error at the end.
	onError string
	// sometimes says that it depends on the world, so that some deliveries leave it out.
	sometimes bool
	// body has the statements inside it.
	body []statement
}

// drawScript draws a handler, or the part of one that lies depth levels inside the statement with the given name.
func drawScript(d dice, name string, depth int) []statement {
	verbs := "effect effect effect effect effect effect parallel errgroup check duplicate"
	if depth < 2 {
		verbs += " nest deliver"
	}
	if depth < 2 && !*only050 {
		verbs += " saga saga saga undo"
	}
	script := make([]statement, 1+d.IntN(4-depth))
	for i := range script {
		s := statement{
			verb:      d.pick(verbs),
			name:      fmt.Sprintf("%s%c", name, 'a'+i),
			context:   "plain",
			onError:   d.pick("return return return return return ignore retry give-up join join"),
			sometimes: d.oneIn(10),
		}
		if d.oneIn(6) {
			s.context = d.pick("cancelled expired timeout timeout detached")
		}
		switch s.verb {
		case "nest", "deliver", "saga":
			s.body = drawScript(d, s.name, depth+1)
		case "parallel", "errgroup":
			for branch := range 2 + d.IntN(2) {
				s.body = append(s.body, statement{name: fmt.Sprint(s.name, branch)})
			}
		}
		script[i] = s
	}
	return script
}

// undosOf returns the names of the undos that a script can call for its own message.
func undosOf(script []statement) (names []string) {
	for _, s := range script {
		if s.verb == "saga" || s.verb == "undo" {
			names = append(names, s.name)
		}
		if s.verb != "deliver" {
			names = append(names, undosOf(s.body)...)
		}
	}
	return names
}
