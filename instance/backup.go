package instance

import (
	"context"
	"errors"
	"io"
	"strings"

	"github.com/interlok-ha/interlok-ha/admin"
	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/instance/internal/apierror"
)

// Backup implements `interlok-ha backup`.
func (a api) Backup(ctx context.Context, w io.Writer) error {
	err := a.cache.Backup(ctx, w, a.settings.Generation)
	if errors.Is(err, cache.ErrNotInSync) {
		hint := "run it on the master, or on a slave that interlok-ha status shows as in sync; " +
			"a master that runs 0.2.0 has to be upgraded first"
		if a.cache.Status().Master {
			hint = "interlok-ha status says why nothing is committed"
		}
		return apierror.New(admin.KindRefused, "no backup is taken, because"+strings.TrimPrefix(err.Error(), "cache:"),
			hint+"; interlok-ha cache export saves this copy as it is", err)
	}
	return err
}
