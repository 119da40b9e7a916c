package admin

import (
	"errors"
	"strings"
)

// explainOrderKeyBy0120 replaces the error of an instance up to release 0.12.0, which refuses a list with
// [MessageQuery].OrderKey because it does not know that parameter.
func (c *Client) explainOrderKeyBy0120(err error) error {
	if !lacksParameter(err, "orderKey") {
		return err
	}
	return &Error{
		Kind:   KindRefused,
		Detail: c.name() + " runs an earlier release, which cannot select runs by their order key",
		Mend:   "upgrade and restart it, or list the runs on an upgraded machine",
		Err:    err,
	}
}

// explainNowBy0120 replaces the remedy in the error of an instance up to release 0.12.0, which refuses a retry with
// [MessageRef].Now because it does not know that field.
func explainNowBy0120(err error) error {
	refusal, ok := errors.AsType[*Error](err)
	if !ok || refusal.Err == nil {
		return err
	}

	if field, isLacked := lackedField(refusal.Err.Error()); isLacked && strings.Contains(field, `"now"`) {
		refusal.Mend = "nothing was retried; upgrade and restart it, or switch over to an upgraded machine"
	}
	return err
}

// isMoreRefusedBy0120 reports whether an instance up to release 0.12.0 has refused a retry with [MessageRef].More
// because it does not know that field. It has then retried nothing.
func isMoreRefusedBy0120(err error) bool {
	refusal, ok := errors.AsType[*Error](err)
	if !ok || refusal.Err == nil {
		return false
	}

	field, isLacked := lackedField(refusal.Err.Error())
	return isLacked && strings.Contains(field, `"more"`)
}
