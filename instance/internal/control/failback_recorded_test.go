package control

import (
	"archive/tar"
	"compress/gzip"
	"encoding/json"
	"os"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
)

// recordedTerms returns the terms that a release has left in the history of the instance b.
func recordedTerms(t *testing.T, release string) []admin.Term {
	t.Helper()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}

	file, err := os.Open("../../../test/compat/stored/testdata/" + release + "/pair.tar.gz")
	check(err)
	defer file.Close()
	plain, err := gzip.NewReader(file)
	check(err)

	for files := tar.NewReader(plain); ; {
		header, err := files.Next()
		check(err)
		if header.Name == "./state/b/history" {
			var h admin.History
			check(json.NewDecoder(files).Decode(&h))
			return h.Terms
		}
	}
}

// Up to 0.11.0 a term has no field unreadyMs.
func TestRecordedIdleTimeIsNoWorkingTime(t *testing.T) {
	terms := recordedTerms(t, "0.11.0")

	// The last term has lasted for 6,295 ms, and was idle for 1,200 ms.
	if got, want := workingTime(terms[len(terms)-1]), 5095*time.Millisecond; got != want {
		t.Errorf("the service has worked for %v, want %v", got, want)
	}
}
