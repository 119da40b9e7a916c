package screen

import (
	"bufio"
	"fmt"
	"os"
	"testing"

	"golang.org/x/sys/unix"
)

// openTerminal returns the two ends of a new pseudoterminal.
func openTerminal(t *testing.T) (user, program *os.File) {
	user, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = user.Close() })

	if err := unix.IoctlSetPointerInt(int(user.Fd()), unix.TIOCSPTLCK, 0); err != nil {
		t.Fatal(err)
	}
	number, err := unix.IoctlGetUint32(int(user.Fd()), unix.TIOCGPTN)
	if err != nil {
		t.Fatal(err)
	}

	program, err = os.OpenFile(fmt.Sprint("/dev/pts/", number), os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = program.Close() })
	return user, program
}

func TestHiddenInputIsNotShown(t *testing.T) {
	user, program := openTerminal(t)
	shown := bufio.NewReader(user)
	wantEcho := func(typed, want string) {
		t.Helper()
		if _, err := user.WriteString(typed + "\n"); err != nil {
			t.Fatal(err)
		}
		if got, err := shown.ReadString('\n'); err != nil || got != want+"\r\n" {
			t.Errorf("the terminal shows %q with the error %v, want the line %q", got, err, want)
		}
	}

	restore := HideInput(program)
	wantEcho("secret", "")

	restore()
	wantEcho("plain", "plain")
}
