package keyring

import (
	"github.com/interlok-ha/interlok-ha/internal/finding"
	"github.com/interlok-ha/interlok-ha/internal/shell"
)

// This file has the texts that the findings had in release 0.10.0. Logs and pipes still get them, because scripts may
// search them. The file is closed: do not change a text, and do not add one. A new finding has only its parts.

func releasedSettingsInvalid(file string) finding.Part {
	return finding.Released("this instance could not restart, because %s has an error or cannot be read by its user; "+
		"see: %s",
		file, shell.Interlok("config check", file))
}

func releasedSettingsEdited(file, changed string) finding.Part {
	return finding.Released("%s differs from the running settings; restart this instance to apply %s", file, changed)
}

func releasedKeysInvalid(file string) finding.Part {
	return finding.Released("this instance could neither reload nor restart, because it cannot use the keys in %s; "+
		"correct the content, owner or mode of that file",
		file)
}

func releasedKeysEdited(file string) finding.Part {
	return finding.Released("%s differs from the keys in use; reload or restart this instance to apply it", file)
}
