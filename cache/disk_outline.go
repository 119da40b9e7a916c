package cache

import (
	"encoding/binary"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/interlok-ha/interlok-ha/cache/internal/frame"
	"github.com/interlok-ha/interlok-ha/cache/internal/oplog"
	"github.com/interlok-ha/interlok-ha/internal/cache/cachetypes"
)

// CompareDir reports whether the cache file in another directory has writes that this copy's log lacks. It also returns
// the position of that file's last write. Writes of this log's last term never count as lacking, because its master
// still has them.
//
// There is no gap if dir has no file of this cluster, or one that ends before the first term that this log remembers.
// A damaged file counts up to its first broken frame. The entries are not loaded, so the file can have any size.
func (c Internal) CompareDir(dir string) (cachetypes.Gap, Pos, error) {
	file, err := os.Open(filepath.Join(dir, copyFileName))
	if errors.Is(err, fs.ErrNotExist) {
		return cachetypes.NoGap, Pos{}, nil
	}
	if err != nil {
		return cachetypes.NoGap, Pos{}, err
	}

	defer func() { _ = file.Close() }()
	source := &checkedReader{file: file}
	o := readOutline(source, c.cfg.Cluster)

	c.mu.Lock()
	defer c.mu.Unlock()
	own := c.local.terms
	term := o.termOfLastWrite()
	written := Pos{Epoch: term.term.Epoch, N: o.lastWrite}
	switch {
	case tooOldToCompare(own, o.history), o.lastWrite <= lastCommonRecord(own, o.lastRecord, o.history, o.lastRecord):
		return cachetypes.NoGap, written, source.failure // The part that could not be read may have a gap.
	case slices.Contains(own, term):
		return cachetypes.GapInTerm, written, nil
	}
	return cachetypes.GapOfTerms, written, nil
}

// fileOutline has the terms and the last record numbers of a cache file, but none of its entries.
type fileOutline struct {
	history    []termSpan
	lastRecord uint64 // number of the last record
	lastWrite  uint64 // number of the last record that writes or removes an entry
}

// termOfLastWrite returns the term that has the record lastWrite, or the zero span if the file no longer lists that
// term.
func (o *fileOutline) termOfLastWrite() (term termSpan) {
	for _, s := range o.history {
		if s.firstRecord <= o.lastWrite {
			term = s
		}
	}
	return term
}

// readOutline returns the terms and the last record numbers in the readable part of a file. The result is zero if the
// file does not belong to that cluster.
func readOutline(file io.Reader, cluster string) (o fileOutline) {
	if !hasHeadOf(file, clusterTag(cluster)) {
		return o
	}

	for in := frame.NewReader(file, oplog.MaxFrame); ; {
		kind, body, err := in.Next()
		if err != nil || o.addFrame(kind, body) != nil {
			return o
		}
	}
}

// addFrame adds the terms and the record numbers of one frame to the outline.
func (o *fileOutline) addFrame(kind frame.Kind, body []byte) (err error) {
	switch kind {
	case frame.Welcome:
		var w welcome
		if err = w.unmarshal(body); err == nil {
			o.history = w.history
			o.lastRecord = w.snapshotBase
		}

	case frame.Snapshot:
		for len(body) > 8 && err == nil { // each record follows its number
			body, err = o.addRecord(binary.BigEndian.Uint64(body), body[8:])
		}

	case frame.Live:
		var l oplog.BatchHeader
		l, body, err = oplog.ParseBatchHeader(body)
		for n := l.First; len(body) > 0 && err == nil; n++ {
			body, err = o.addRecord(n, body)
		}
	}
	return err
}

// addRecord adds the first record of b, which has the number n, and returns the rest of b.
func (o *fileOutline) addRecord(n uint64, b []byte) (rest []byte, err error) {
	var rec oplog.Record
	if rest, err = rec.Parse(b); err != nil {
		return nil, err
	}

	switch rec.Op {
	case oplog.OpPut, oplog.OpUpdate, oplog.OpRemove:
		o.lastWrite = max(o.lastWrite, n)
		o.lastRecord = max(o.lastRecord, n)
	case oplog.OpTerm:
		if len(rec.Key) != len(InstanceID{}) || len(rec.Value) != 8 {
			return nil, errMalformed
		}
		term := Reign{Epoch: binary.BigEndian.Uint64(rec.Value), Instance: InstanceID(rec.Key)}
		o.history = append(o.history, termSpan{term, n})
		o.lastRecord = max(o.lastRecord, n)
	}
	return rest, nil
}
