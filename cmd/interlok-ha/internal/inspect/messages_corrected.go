package inspect

import (
	"context"
	"fmt"
	"strings"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/adminclient"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// listEffectsOfOpenParts prints the completed effects that a corrected retry lets run again. A message lists only the
// parts that are not done.
func (in *Inspector) listEffectsOfOpenParts(ctx context.Context, c *adminclient.Client, of admin.MessageRef) error {
	m, err := c.Message(ctx, of, true)
	if err != nil {
		return err
	}

	for _, part := range m.Effects {
		prefix := record.InnerPrefix(part.Name, part.ID)
		for _, e := range m.Effects {
			if e.State == "completed" && strings.HasPrefix(e.ID, prefix) {
				in.NoteAlways(fmt.Sprintf("if item %s of %q in %s has changed, its completed effect %q runs again "+
					"with the key %s", part.ID, part.Name, KeyText(m.ID, m.IDEncoding), e.Name, e.Key))
			}
		}
	}
	return nil
}
