package flowapi

import "github.com/interlok-ha/interlok-ha/internal/admin"

// The form of a stored value says how a program in Python converts its JSON, with the help of the type annotation of
// the parameter or result. A value without a form is plain JSON.
const (
	FormGiven   = "given"   // it comes from outside, and is validated once by its annotation
	FormTyped   = "typed"   // it was written by its annotation, and equals the plain JSON of the value
	FormObjects = "objects" // it was written by its annotation, and is of no use without its form
)

func checkForm(form string) error {
	return admin.CheckWord("form", form, []string{FormGiven, FormTyped, FormObjects})
}
