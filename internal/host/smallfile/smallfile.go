// Package smallfile reads files that are named in a setting. If a setting names a pipe or a huge file by
// mistake, Read returns an error, and neither blocks nor fills the memory. The package also replaces files
// atomically, syncs directories and locks files, for the whole product.
package smallfile

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"syscall"
)

// Max is the largest size of a file that Read accepts, in bytes.
const Max = 1 << 20

// These errors say why Read has rejected a file.
var (
	ErrIsDir      = errors.New("is a directory")
	ErrNotRegular = errors.New("not a regular file")
	ErrTooLong    = errors.New("longer than 1 MiB")
)

// Read reads a regular file. It also returns the file's mode and owner.
func Read(name string) ([]byte, fs.FileInfo, error) {
	// Without O_NONBLOCK, opening a pipe would wait for a writer.
	f, err := os.OpenFile(name, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return nil, nil, err // the error already contains the operation and the file's name
	}
	defer f.Close() // the file is only read

	info, err := f.Stat()
	switch {
	case err != nil:
		return nil, nil, err
	case info.IsDir():
		return nil, nil, fmt.Errorf("read %s: %w", name, ErrIsDir)
	case !info.Mode().IsRegular():
		return nil, nil, fmt.Errorf("read %s: %w", name, ErrNotRegular)
	}

	b, err := io.ReadAll(io.LimitReader(f, Max+1))
	if err != nil {
		return nil, nil, err
	}
	if len(b) > Max {
		return nil, nil, fmt.Errorf("read %s: %w", name, ErrTooLong)
	}
	return b, info, nil
}

// KeyPair loads a certificate and its key. Unlike tls.LoadX509KeyPair, it accepts only small regular
// files.
func KeyPair(cert, key string) (tls.Certificate, error) {
	c, _, errCert := Read(cert)
	k, _, errKey := Read(key)
	if err := cmp.Or(errCert, errKey); err != nil {
		return tls.Certificate{}, err
	}
	return tls.X509KeyPair(c, k)
}
