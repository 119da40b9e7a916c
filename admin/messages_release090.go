package admin

import (
	"errors"
	"strings"
)

// explainCorrectedBy090 replaces the remedy in the error of an instance up to release 0.9.0, which refuses a retry with
// [MessageRef].Corrected because it does not know that field.
func explainCorrectedBy090(err error) error {
	refusal, ok := errors.AsType[*Error](err)
	if !ok || refusal.Err == nil {
		return err
	}

	if cause := refusal.Err.Error(); strings.HasPrefix(cause, unknownField) && strings.Contains(cause, "corrected") {
		refusal.Mend = "nothing was retried; upgrade and restart it, or switch over to an upgraded machine"
	}
	return err
}
