package screen

import "testing"

func TestAParagraphKeepsASubcommandWithItsCluster(t *testing.T) {
	const text = "to do that, run leave --dir /etc/x now"
	for columns, want := range map[int]string{
		0:  "note: " + text + "\n",
		28: "note: to do that, run\n      leave --dir /etc/x now\n",
	} {
		out := &Page{Columns: columns}

		out.Paragraph("note: ", text)

		if out.String() != want {
			t.Errorf("in %d columns the text is %q, want %q", columns, out, want)
		}
	}
}
