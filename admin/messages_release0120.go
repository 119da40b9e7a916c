package admin

import (
	"errors"
	"strings"
)

// explainOrderKeyBy0120 returns a clearer error if an instance has rejected [MessageQuery].OrderKey. Instances up to
// release 0.12.0 do not know that parameter.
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

// explainNowBy0120 puts a better remedy into err if an instance has rejected a retry because of [MessageRef].Now.
// Instances up to release 0.12.0 do not know that field.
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

// isMoreRefusedBy0120 reports whether an instance has rejected a retry because of [MessageRef].More. Instances up to
// release 0.12.0 do not know that field, and retry nothing if a request contains it.
func isMoreRefusedBy0120(err error) bool {
	refusal, ok := errors.AsType[*Error](err)
	if !ok || refusal.Err == nil {
		return false
	}

	field, isLacked := lackedField(refusal.Err.Error())
	return isLacked && strings.Contains(field, `"more"`)
}
