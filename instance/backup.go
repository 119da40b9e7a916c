package instance

import (
	"context"
	"errors"
	"io"

	"github.com/interlok-ha/interlok-ha/cache"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/apierror"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
)

// Backup implements `interlok-ha backup`.
func (a api) Backup(ctx context.Context, w io.Writer) error {
	err := a.cache.Backup(ctx, w, a.settings.Generation)
	if errors.Is(err, cache.ErrNotInSync) {
		status := shell.Interlok("status")
		remedy := shell.Textf("run it on the master, or on a slave that %s shows as in sync", status)
		if a.cache.Status().Master {
			remedy = shell.Textf("%s says why nothing is committed", status)
		}

		hint := a.target.Sprintf("%s; %s saves this copy as it is", remedy, shell.Interlok("cache export"))
		return apierror.New(admin.KindRefused, "no backup is taken, because "+apierror.DetailOfCache(err), hint, err)
	}
	return err
}
