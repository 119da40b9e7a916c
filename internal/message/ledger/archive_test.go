package ledger

import (
	"encoding/base64"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/archive"
)

func TestPayloadOfBegin(t *testing.T) {
	const refused = -1
	for payload, want := range map[string]time.Duration{
		`{"rememberMs":259200000}`:           72 * time.Hour,
		`{"rememberMs":9223372036854775807}`: archive.MaxTime,
		`{"later":true}`:                     0,
		`{"rememberMs":-1}`:                  refused,
		`{"rememberMs":"3d"}`:                refused,
	} {
		begin := Call{Op: OpBegin, Delivery: 1, Workflow: "orders", Message: "o-1"}
		c, err := ParseLine(base64.StdEncoding.AppendEncode(begin.AppendLine(nil), []byte(payload)))
		if (err != nil) != (want == refused) || c.Remember != max(0, want) {
			t.Errorf("%s gives %v and the error %v", payload, c.Remember, err)
		}
	}
}
