package config_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/config"
)

func loadWitness(url string) error {
	sets := []string{"failover.quorum=2", "failover.key=none", "failover.witness=" + url}
	_, err := config.Load(config.Source{Sets: sets, Hostname: "a", Root: true, Check: true})
	return err
}

// This test's program imports none of the drivers.
func TestWitnessSchemesNeedNoDriver(t *testing.T) {
	for _, scheme := range []string{"postgres", "postgresql", "mysql", "etcd"} {
		if err := loadWitness(scheme + "://host/orders"); err != nil {
			t.Errorf("the scheme %s is refused: %v", scheme, err)
		}
	}
}

func TestVerifyCAWithoutARootCertificateCausesAWarning(t *testing.T) {
	for url, want := range map[string]bool{
		"postgres://app:hunter2@db/orders?sslmode=verify-ca":             true,
		"postgresql://app@a:1,b:2/orders?sslrootcert=&sslmode=verify-ca": true,
		"postgres://app@db/orders?sslmode=verify-ca&sslrootcert=/ca.pem": false,
		"postgres://app@db/orders?sslmode=verify-full":                   false,
		"postgres://app@db/orders":                                       false,
		"mysql://app@db/orders?sslmode=verify-ca":                        false,
	} {
		sets := []string{"failover.quorum=2", "failover.key=none", "failover.witness=" + url}
		s, err := config.Load(config.Source{Sets: sets, Hostname: "a", Root: true, Check: true})
		if err != nil {
			t.Fatal(err)
		}

		warnings := fmt.Sprint(s.Warnings)
		if got := strings.Contains(warnings, "sslmode=verify-full"); got != want {
			t.Errorf("%s: warned = %v, want %v", url, got, want)
		}
		if strings.Contains(warnings, "hunter2") {
			t.Errorf("the warnings %q contain the password", warnings)
		}
	}
}

func TestRootCertificateOutsideTheURLPreventsTheWarning(t *testing.T) {
	home := t.TempDir()
	if err := os.Mkdir(filepath.Join(home, ".postgresql"), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(home, ".postgresql", "root.crt"), nil, 0o600); err != nil {
		t.Fatal(err)
	}

	for _, c := range []struct {
		variable, options string
		warned            bool
	}{
		{variable: "HOME=" + home, warned: false},
		{variable: "HOME=" + t.TempDir(), warned: true},
		{variable: "HOME=" + home, options: "&sslrootcert=", warned: true}, // The empty option hides the file.
		{variable: "PGSSLROOTCERT=/ca.pem", warned: false},
	} {
		sets := []string{"failover.quorum=2", "failover.witness=postgres://db/orders?sslmode=verify-ca" + c.options}
		sets = append(sets, "failover.key=none")
		source := config.Source{Sets: sets, Environ: []string{c.variable}, Hostname: "a", Root: true, Check: true}
		s, err := config.Load(source)
		if err != nil {
			t.Fatal(err)
		}

		if warned := strings.Contains(fmt.Sprint(s.Warnings), "verify-ca"); warned != c.warned {
			t.Errorf("%+v: warned = %v", c, warned)
		}
	}
}
