package shell

import "testing"

func TestZeroByteIsFoundInAnyArgument(t *testing.T) {
	for args, want := range map[[2]string]bool{{"a", "b"}: false, {"a\x00", "b"}: true, {"a", "b\x00"}: true} {
		if got := Interlok("cache rm", args[:]...).HasZeroByte(); got != want {
			t.Errorf("HasZeroByte of %q = %t, want %t", args, got, want)
		}
	}
}

func TestCommandNamesItsClusterOnce(t *testing.T) {
	for want, command := range map[string]Command{
		"interlok-ha status --cluster shop":   Interlok("status --cluster", "shop"),
		"interlok-ha unit setup --instance x": Interlok("unit setup --instance", "x"),
		"interlok-ha cache --cluster billing": Interlok("cache"),
	} {
		if got := billing.Print(command); got != want {
			t.Errorf("command = %q, want %q", got, want)
		}
	}
}

func TestFolderAndServiceFollowTheFileAndNotTheName(t *testing.T) {
	renamed := Target{Cluster: "invoices", File: billing.File}
	for want, command := range map[string]Command{
		"interlok-ha leave --dir /etc/interlok-ha/billing": Interlok("leave"),
		"systemctl reload interlok-ha@billing":             Service("reload"),
	} {
		if got := renamed.Print(command); got != want {
			t.Errorf("command = %q, want %q", got, want)
		}
	}
}

func TestWordsThatNameACluster(t *testing.T) {
	for word, want := range map[string]bool{
		"--cluster": true, "--dir": true, "--instance": true, billing.File: true,
		"--force": false, "/opt/billing/bootstrap.properties": false,
	} {
		if got := NamesCluster(word); got != want {
			t.Errorf("NamesCluster(%q) = %t, want %t", word, got, want)
		}
	}
}
