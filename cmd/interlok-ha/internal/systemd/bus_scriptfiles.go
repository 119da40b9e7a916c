package systemd

import (
	"os"
	"sync"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/host/smallfile"
)

// scriptFiles reads the files that the commands of units name.
var scriptFiles = timedReader{timeout: 2 * time.Second, open: readRegular}

// timedReader reads files with a time limit. Each path that a unit's script mentions is read, in case it is another
// script, and such a path may lie on a file server that is down. Without the limit, all machines would hang on that
// path, and none would start the service.
type timedReader struct {
	timeout time.Duration
	open    func(file string) []byte
	reading sync.Map // reading has the files whose read has not returned yet.
}

// read returns the content of a file, or nil. It does not try a file again on which an earlier read still hangs.
func (r *timedReader) read(file string) []byte {
	if _, hangs := r.reading.LoadOrStore(file, true); hangs {
		return nil
	}

	result := make(chan []byte, 1)
	go func() {
		content := r.open(file)
		r.reading.Delete(file)
		result <- content
	}()

	select {
	case content := <-result:
		return content
	case <-time.After(r.timeout):
		return nil
	}
}

// readRegular returns the content of a regular file, or nil. It does not even open another kind of file, because
// opening a named pipe could wake a process that waits to write to it.
func readRegular(file string) (content []byte) {
	if info, err := os.Stat(file); err == nil && info.Mode().IsRegular() {
		content, _, _ = smallfile.Read(file)
	}
	return content
}
