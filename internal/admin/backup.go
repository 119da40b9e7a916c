package admin

import (
	"context"
	"io"
	"net/http"
)

// Backup passes a backup of all caches to read. [cache.NewBackupReader] can verify it. An instance that is not in sync
// refuses.
func (c *Client) Backup(ctx context.Context, read func(io.Reader) error) error {
	return c.do(ctx, http.MethodGet, "/v1/backup", nil, read)
}

// CacheExportAll is like [Client.CacheExport] for all caches, at one position.
func (c *Client) CacheExportAll(ctx context.Context, w io.Writer) error {
	return c.do(ctx, http.MethodGet, "/v1/export", nil, func(r io.Reader) error {
		_, err := io.Copy(w, r)
		return err
	})
}
