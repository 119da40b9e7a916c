package diagnose

import (
	"strings"

	"github.com/interlok-ha/interlok-ha/admin"
)

// adviseRestart reports edited settings and keys. They are no problem, because every planned change begins so.
func adviseRestart(f *Facts, l *findings) {
	l.add(f.Edits != "", admin.AdviceRestartDue, "", "%s", f.Edits)
	l.add(f.KeyEdits != "" && len(f.NotReloaded) == 0, admin.AdviceReloadDue, "", "%s", f.KeyEdits)
}

// adviseReload reports files that the instance could not read again. It leaves the errors to the log, because any local
// user may read the status.
func adviseReload(f *Facts, l *findings) {
	l.add(len(f.NotReloaded) > 0, admin.AdviceReloadFailed, "",
		"the last reload could not use %s, so the old keys and token stay in use, and this instance could not "+
			"restart; its log says what to correct; then reload it again", strings.Join(f.NotReloaded, " and "))
	l.add(f.CertificateFailed, admin.AdviceReloadFailed, "certificate",
		"the new certificate of the HTTP API cannot be used, so the old one stays in use; the log says what to "+
			"correct in the files that failover.admin.tls.cert and failover.admin.tls.key name")
}
