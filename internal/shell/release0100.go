package shell

import "strings"

// AimForce aims the forced promotion that a sentence of the election advises. Release 0.10.0 has fixed those sentences
// in exported fields of package election, which knows nothing of a machine's other clusters.
func (t Target) AimForce(text string) string {
	force := Interlok("promote --force").Short()
	return strings.ReplaceAll(text, Plain(force), t.Print(force))
}
