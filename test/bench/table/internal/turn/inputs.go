package turn

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"sync/atomic"
	"time"
)

// Receipt is the result of an effect whose size does not matter.
const Receipt = "receipt-4711"

// PartsAtOnce is the limit of the parts of one message.
const PartsAtOnce = 12

// Of the stored messages, each one whose number is a multiple of DeclineEvery has failed with the error Declined.
const (
	DeclineEvery = 997
	Declined     = "card declined"
)

// StoredPrefix begins the id of each stored message.
const StoredPrefix = "order-"

// StoredID returns the id of the n-th stored message, counted from 1.
func StoredID(n int) string { return StoredPrefix + strconv.Itoa(n) }

// Store is a map behind some interface.
type Store struct {
	Put func(key, value string) error
	// Get fails unless the key has the given value.
	Get func(key, want string) error
}

// Puts is the work that writes values of the load's size. It overwrites them in a cycle, so that memory is bounded.
func (s Store) Puts(l Load) (func() (Result, error), error) {
	value := Text(l.Size)
	keys := int64(min(9973, 20_000_000/l.Size))

	return func() (Result, error) {
		var count atomic.Int64
		r, err := l.Repeat(func(string) error {
			return s.Put(fmt.Sprint("stock-", l.Size, "-", count.Add(1)%keys), value)
		})
		return r, cmp.Or(err, s.Get(fmt.Sprint("stock-", l.Size, "-1"), value))
	}, nil
}

// Gets is the work that reads a value of the load's size.
func (s Store) Gets(l Load) (func() (Result, error), error) {
	value := Text(l.Size)
	play := func() (Result, error) {
		return l.Repeat(func(string) error { return s.Get("price-list", value) })
	}
	return play, s.Put("price-list", value)
}

// Steps is the body of a durable workflow. Each step adds one to the result of the step before it.
func Steps(count int, step func(name string, fn func(context.Context) (int, error)) (int, error)) (n int, err error) {
	for i := 0; i < count && err == nil; i++ {
		name := []string{"charge", "ship", "mail"}[i%3]
		n, err = step(name, func(context.Context) (int, error) { return n + 1, nil })
	}
	return n, err
}

// Consumer passes each of the count files in dir/in to read, and moves it to dir/done.
type Consumer func(dir string, count int, read func(io.Reader) error) error

// Files is the work whose operation is one file of the load's size.
func (c Consumer) Files(l Load) (func() (Result, error), error) {
	count := min(70, 1+7_000_000/l.Size)
	return c.prepare(l.Prefix, count, l.Size, count)
}

// Backlog is the work whose operation is a folder with as many small files as the load's size.
func (c Consumer) Backlog(l Load) (func() (Result, error), error) {
	return c.prepare(l.Prefix, l.Size, 830, 1)
}

func (c Consumer) prepare(prefix string, count, size, operations int) (func() (Result, error), error) {
	dir, err := os.MkdirTemp("", "files") // The benchmark sets TMPDIR, and removes it.
	if err != nil {
		return nil, err
	}

	content := []byte(Text(size))
	err = os.Mkdir(filepath.Join(dir, "in"), 0o700)
	for n := 0; n < count && err == nil; n++ {
		err = WriteSynced(filepath.Join(dir, "in", prefix+"-"+strconv.Itoa(n)), content)
	}

	return func() (Result, error) {
		var total int64
		began := time.Now()
		err := c(dir, count, func(file io.Reader) error {
			n, err := io.Copy(io.Discard, file)
			total += n
			return err
		})
		return Result{Operations: operations, Took: time.Since(began)}, Want("bytes", total, int64(count*size), err)
	}, err
}

// WriteSynced writes a file, and waits until it is on the disk.
func WriteSynced(path string, content []byte) error {
	file, err := os.Create(path)
	if err != nil {
		return err
	}

	_, err = file.Write(content)
	return errors.Join(err, file.Sync(), file.Close())
}

// Collect removes a file that was produced, and fails unless it had the given size.
func Collect(path string, size int) error {
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	return Want("the size of the file", info.Size(), int64(size), os.Remove(path))
}

// Query returns the work of a query among as many stored messages as the load's size.
func Query(query func(newestID string) error) Work {
	return Repeated(func(_ string, stored int) error { return query(StoredID(stored)) })
}
