package steps

import (
	"context"
	"os"
	"path/filepath"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/message/stream"
)

func TestUnitDeliversWithItsCredential(t *testing.T) {
	s := serve(t)
	dir := t.TempDir()
	credential := "INTERLOK_HA_CLUSTER=feeds\nINTERLOK_HA_SOCKET=" + s.socket + "\n"
	if err := os.WriteFile(filepath.Join(dir, "interlok-ha"), []byte(credential), 0o400); err != nil {
		t.Fatal(err)
	}
	t.Setenv("CREDENTIALS_DIRECTORY", dir)
	t.Setenv("INTERLOK_HA_SOCKET", "")

	files := connect(t).Workflow("files")
	if err := files.Deliver(t.Context(), "day.csv", func(context.Context) error { return nil }); err != nil {
		t.Fatal(err)
	}

	if got := len(s.cluster.Records()); got != 1 {
		t.Errorf("the instance has %d records, want 1", got)
	}
	if cluster, err := files.ForAdapter().Prepare(t.Context()); cluster != "feeds" {
		t.Errorf("the cluster is %q with the error %v, want feeds", cluster, err)
	}
	if got := stream.Socket(); got != "" {
		t.Errorf("woven hooks would report to %q, want no socket", got)
	}
}
