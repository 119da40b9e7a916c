package flow

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io"
	"os"
	"runtime/debug"
	"sync"

	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
)

// fingerprint identifies the code of this program, so that a resumed run can tell whether its code has changed. It
// hashes the build information and the first 64 KiB of the executable, where the linker puts the build id, which is a
// hash of all code. A program that cannot read its executable uses the build information alone.
var fingerprint = sync.OnceValue(func() string {
	sum := sha256.New()
	if info, ok := debug.ReadBuildInfo(); ok {
		sum.Write([]byte(info.String()))
	}

	path, _ := os.Executable()
	for _, name := range []string{"/proc/self/exe", path} { // a deployment may have replaced the file at path
		if f, err := os.Open(name); err == nil {
			_, _ = io.CopyN(sum, f, 64<<10)
			_ = f.Close()
			break
		}
	}
	return hex.EncodeToString(sum.Sum(nil)[:8])
})

// codeFits reports whether the run's last step was begun by this same code, or an operator has accepted the code.
func (a *attempt) codeFits() bool {
	return a.task.Code == fingerprint() || a.task.Code == flowapi.AnyCode
}

// mismatchReason returns the reason for giving a run up whose function does not make the calls that the journal has. It
// adds the likely cause and the remedy to the formatted description.
func (a *attempt) mismatchReason(format string, args ...any) string {
	what := fmt.Sprintf(format, args...)
	if a.task.Code != "" && !a.codeFits() {
		return "the code has changed: " + what + "; finish the run with the earlier code"
	}
	return "the workflow does not repeat its calls: " + what +
		"; read what can change inside a step, and use flow.Map or flow.All for parallel parts"
}
