package adminserver

import (
	"context"
	"io"
	"net/http"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/apihttp"
	"github.com/interlok-ha/interlok-ha/internal/admin/cacheentry"
	"github.com/interlok-ha/interlok-ha/internal/cache/cachetypes"
)

// backupTaker is an [Instance] that can write a backup.
type backupTaker interface {
	Backup(ctx context.Context, w io.Writer) error
}

// allCachesExporter is a [Caches] that can export all caches as they were at one position in the log.
type allCachesExporter interface {
	ExportAll(visit func(name string, e *cachetypes.Entry) bool) error
}

// backupWriteTimeout is how long the reader of a backup may pause, as it does while its own disk is busy.
const backupWriteTimeout = time.Minute

// downloadWriter writes the body of a long response, and extends the write deadline before each write.
type downloadWriter struct {
	w     http.ResponseWriter
	begun bool
}

func (d *downloadWriter) Write(b []byte) (int, error) {
	d.begun = true
	_ = http.NewResponseController(d.w).SetWriteDeadline(time.Now().Add(backupWriteTimeout))
	return d.w.Write(b)
}

// backup streams a backup of all caches to the client.
func (a *api) backup(w http.ResponseWriter, r *http.Request) (any, error) {
	node, ok := a.Node.(backupTaker)
	if !ok {
		return nil, &admin.Error{Kind: admin.KindRefused, Detail: "this instance takes no backups"}
	}

	w.Header().Set("Content-Type", "application/octet-stream")
	w.Header().Set("Cache-Control", "no-store")
	if r.Method == http.MethodHead {
		return nil, nil
	}

	body := &downloadWriter{w: w}
	if err := node.Backup(r.Context(), body); !body.begun {
		return nil, err
	}
	return nil, nil // Once the body has begun, an error can only come from the connection.
}

// exportAll streams the entries of all caches.
func (a *api) exportAll(w http.ResponseWriter, r *http.Request) (any, error) {
	c, ok := a.Caches.(allCachesExporter)
	if !ok {
		return nil, &admin.Error{Kind: admin.KindUnknown, Detail: "this instance exports only one cache at a time"}
	}
	return nil, streamEntries(w, r, c.ExportAll)
}

// exportBuffer is how many bytes of an export are collected for one write. Package http would send 4 kB at a time.
const exportBuffer = 64 << 10

// streamEntries sends the entries that export visits. If it stops early, it aborts the chunked response, so that the
// client cannot mistake a partial export for a complete one.
func streamEntries(
	w http.ResponseWriter, r *http.Request, export func(func(string, *cachetypes.Entry) bool) error,
) error {
	out := apihttp.NewJSONStream(w, r)
	buffer := out.Buffer(exportBuffer)

	gone := false
	err := export(func(name string, e *cachetypes.Entry) bool {
		gone = r.Context().Err() != nil || !out.Write("entry", cacheentry.NewCacheLine(name, e))
		return !gone
	})

	if gone || buffer.Flush() != nil {
		out.Abort()
	}
	return err
}
