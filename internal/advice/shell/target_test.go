package shell

import (
	"errors"
	"fmt"
	"io/fs"
	"testing"
)

var billing = TargetOf("billing", "/etc/interlok-ha/billing/bootstrap.properties")

func TestPrintAimsEachKindOfCommand(t *testing.T) {
	orders := TargetOf("orders", "/etc/interlok-ha/bootstrap.properties")
	for _, c := range []struct {
		command      Command
		first, later string
	}{
		{Interlok("resume"), "interlok-ha resume", "interlok-ha resume --cluster billing"},
		{
			Interlok("messages cancel", Operands("-a b")...),
			"interlok-ha messages cancel -- '-a b'",
			"interlok-ha messages cancel --cluster billing -- '-a b'",
		},
		{
			Interlok("cache rm", Operands("--cluster")...),
			"interlok-ha cache rm -- --cluster",
			"interlok-ha cache rm --cluster billing -- --cluster",
		},
		{
			Interlok("leave --purge"),
			"interlok-ha leave --purge",
			"interlok-ha leave --dir /etc/interlok-ha/billing --purge",
		},
		{Interlok("leave --dir", "/srv"), "interlok-ha leave --dir /srv", "interlok-ha leave --dir /srv"},
		{
			Interlok("witness init"),
			"interlok-ha witness init",
			"interlok-ha witness init /etc/interlok-ha/billing/bootstrap.properties",
		},
		{Interlok("doctor", "/srv/a"), "interlok-ha doctor /srv/a", "interlok-ha doctor /srv/a"},
		{
			Interlok("unit setup", "nginx"),
			"interlok-ha unit setup nginx",
			"interlok-ha unit setup --instance interlok-ha@billing.service nginx",
		},
		{Interlok("unit remove", "a"), "interlok-ha unit remove a", "interlok-ha unit remove a"},
		{Interlok("keygen"), "interlok-ha keygen", "interlok-ha keygen"},
		{Service("reload"), "systemctl reload interlok-ha", "systemctl reload interlok-ha@billing"},
		{ServiceLog("-u"), "journalctl -u interlok-ha", "journalctl -u interlok-ha@billing"},
		{Systemctl("start", `a\x2db`), `systemctl start 'a\x2db'`, `systemctl start 'a\x2db'`},
	} {
		if got := orders.Print(c.command); got != c.first {
			t.Errorf("command of the first cluster = %s, want %s", got, c.first)
		}
		if got := billing.Print(c.command); got != c.later {
			t.Errorf("command of a later cluster = %s, want %s", got, c.later)
		}
	}
}

func TestSprintfAimsCommandsAndLeavesOtherTextAlone(t *testing.T) {
	hint := Textf("look at: %s", Interlok("status"))

	got := billing.Sprintf("%s has failed; %s", "interlok-ha resume", hint)

	if want := "interlok-ha resume has failed; look at: interlok-ha status --cluster billing"; got != want {
		t.Errorf("sentence = %q, want %q", got, want)
	}
}

func TestAimFindsTheCommandOfAWrappedError(t *testing.T) {
	err := fmt.Errorf("no vote: %w", Errorf("%w; run %s", fs.ErrNotExist, Service("reload")))

	aimed := billing.Aim(err)

	if want := "no vote: file does not exist; run systemctl reload interlok-ha"; err.Error() != want {
		t.Errorf("error = %q, want %q", err, want)
	}
	if want := "no vote: file does not exist; run systemctl reload interlok-ha@billing"; aimed.Error() != want {
		t.Errorf("aimed error = %q, want %q", aimed, want)
	}
	if !errors.Is(aimed, fs.ErrNotExist) {
		t.Error("the aimed error has lost its cause")
	}
	if again := billing.Sprintf("%v", aimed); again != aimed.Error() {
		t.Errorf("error that is aimed twice = %q, want %q", again, aimed)
	}
}

func TestDoubleQuotedLetsNoShellExpandAnId(t *testing.T) {
	for id, want := range map[string]Literal{"o-17": `"o-17"`, "$(reboot)": `'$(reboot)'`, "-1": `-- "-1"`} {
		if got := DoubleQuoted(id); got != want {
			t.Errorf("DoubleQuoted(%q) = %s, want %s", id, got, want)
		}
	}
}
