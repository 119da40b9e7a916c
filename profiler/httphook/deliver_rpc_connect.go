package httphook

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"slices"
	"strings"
)

// This file reads the code in an error of Connect's own protocol, and nothing that follows the code.
//
//	the body of a unary call:    {"code": "canceled", "message": "…"}
//	the last frame of a stream:  {"error": {"code": "canceled", "message": "…"}, "metadata": {…}}

const (
	// statusCanceled is the HTTP status of a unary call with the code canceled.
	statusCanceled = 499
	// maxConnectJSON is how many bytes are searched for the code.
	maxConnectJSON = 4 << 20
)

var errNoObject = errors.New("the JSON is not an object")

// connectEnd is the last frame of a stream of Connect. It has no error if the call has succeeded.
type connectEnd struct {
	Error *connectError `json:"error"`
}

type connectError struct {
	Code    string `json:"code"`
	Message string `json:"message"`
}

// isCanceledCall reports whether r is a unary call of Connect, and its response in rec has the code canceled.
func isCanceledCall(r *http.Request, rec *recorder) bool {
	if !rec.held || rec.status != statusCanceled {
		return false
	}

	// A client such as curl may omit the version. Connect's server still lists its encodings in the response.
	hasVersion := r.Header.Get("Connect-Protocol-Version") != ""
	hasOwnType := r.Header.Get("Content-Type") == "application/proto"
	listsEncodings := rec.header.Get("Accept-Encoding") != ""
	if !hasVersion && !hasOwnType && !listsEncodings {
		return false
	}

	body := decompress(bytes.NewReader(rec.body), rec.bodyEncoding())
	code, err := codeOfConnectError(json.NewDecoder(io.LimitReader(body, maxConnectJSON)))
	return err == nil && code == codeCanceled
}

// codeOfConnectEnd returns the code in the last frame of a stream. With an error it returns codeUnknown.
func codeOfConnectEnd(content io.Reader) (rpcCode, error) {
	limited := &io.LimitedReader{R: content, N: maxConnectJSON}
	code, err := codeInMember(json.NewDecoder(limited), "error", codeOK, codeOfConnectError)
	if err != nil && limited.N == 0 {
		return codeUnknown, errUnreadable
	}
	return code, err
}

// codeOfConnectError returns the code of the error that is the next value of d.
func codeOfConnectError(d *json.Decoder) (rpcCode, error) {
	return codeInMember(d, "code", codeUnknown, codeOfName)
}

// codeOfName returns the code of an error whose name is the next value of d.
func codeOfName(d *json.Decoder) (rpcCode, error) {
	var name string
	err := d.Decode(&name)
	if number := slices.Index(codeNames, name); number > 0 {
		return rpcCode(number), nil
	}
	return codeUnknown, err
}

// codeInMember reads an object up to the member with this name, and calls read for its value. It returns ifMissing if
// there is no such member. A null in place of the object means that there is no error.
func codeInMember(
	d *json.Decoder, name string, ifMissing rpcCode, read func(*json.Decoder) (rpcCode, error),
) (rpcCode, error) {
	switch start, err := d.Token(); {
	case err != nil:
		return codeUnknown, err
	case start == nil:
		return codeOK, nil
	case start != json.Delim('{'):
		return codeUnknown, errNoObject
	}

	for {
		token, err := d.Token()
		key, isKey := token.(string)
		switch {
		case err != nil:
			return codeUnknown, err
		case !isKey:
			return ifMissing, nil
		case strings.EqualFold(key, name):
			return read(d)
		}

		if err := d.Decode(new(json.RawMessage)); err != nil {
			return codeUnknown, err
		}
	}
}
