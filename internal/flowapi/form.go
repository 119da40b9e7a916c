package flowapi

// The form of a value says how a program in Python reads it. A value without one is plain JSON, as in release 0.2.0.
const (
	FormGiven   = "given"   // it comes from outside, and is validated once by its annotation
	FormTyped   = "typed"   // it was written by its annotation, and is what release 0.2.0 would have stored
	FormObjects = "objects" // it was written by its annotation, and is of no use without its form
)

func checkForm(form string) error {
	return checkWord("form", form, []string{FormGiven, FormTyped, FormObjects})
}
