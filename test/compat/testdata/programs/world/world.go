// Package world connects the programs with their scenarios.
package world

import (
	"context"
	"fmt"
	"log"
	"net"
	"net/http"
	"os"
	"time"
)

// Must ends the program after an error.
func Must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

// Has reports whether the scenario has created a file.
func Has(name string) bool {
	_, err := os.Stat(name)
	return err == nil
}

// WaitWhile waits until the scenario has removed a file, or ctx ends.
func WaitWhile(ctx context.Context, name string) error {
	for Has(name) {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(20 * time.Millisecond):
		}
	}
	return nil
}

// Serve prints that the program is ready, and answers the scenario's requests. It does not return.
func Serve(h http.Handler) {
	_ = os.Remove("http.sock")
	listener := Must(net.Listen("unix", "http.sock"))
	fmt.Println("ready")
	log.Fatal(http.Serve(listener, h))
}
