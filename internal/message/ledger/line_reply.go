package ledger

import (
	"bytes"
	"encoding/base64"
	"encoding/json"

	"github.com/interlok-ha/interlok-ha/internal/delivery"
)

// parseReply decodes the JSON of the reply with an OpEnd.
func parseReply(text []byte) (reply delivery.Reply, err error) {
	text, body := cutBody(text)
	err = json.Unmarshal(text, &reply)
	if body != nil {
		reply.Body = body
	}
	return reply, err
}

// cutBody removes the member "body" from the end of a JSON object, and returns its bytes. Package json would read them
// three times before it decodes them, while all other calls of the program wait. If the object ends otherwise, cutBody
// returns it whole, and nil.
func cutBody(object []byte) (rest, body []byte) {
	members, last, _ := bytes.Cut(object, []byte(`","body":"`))
	encoded, isLast := bytes.CutSuffix(last, []byte(`"}`))
	if !isLast {
		return object, nil
	}

	body, err := base64.StdEncoding.AppendDecode(nil, encoded)
	if err != nil || len(body) == 0 { // The text has escapes or further members.
		return object, nil
	}
	return append(bytes.Clone(members), `"}`...), body
}
