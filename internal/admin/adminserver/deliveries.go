package adminserver

import (
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"flag"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/apihttp"
)

// maxDelayed limits the connections on which an error waits for the stop signal. Further errors are sent at once,
// because the effects for which the planned stop waits need connections too.
const maxDelayed = maxConns / 2

// deliveriesOwner is a [Steps] that also accepts deliveries over HTTP.
type deliveriesOwner interface{ Deliveries() admin.Deliveries }

// deliveryMethod carries out a request for one route. pid is the process of the caller, if that is known.
type deliveryMethod func(d admin.Deliveries, pid int, body []byte) (answer any, _ error)

// deliveryMethods has the method for the path of each route.
var deliveryMethods = map[string]deliveryMethod{
	admin.DeliveriesBegin:     beginDelivery,
	admin.DeliveriesEffect:    beginEffect,
	admin.DeliveriesEffectEnd: withDecodedBody(admin.Deliveries.EndEffect),
	admin.DeliveriesEnd:       withDecodedBody(admin.Deliveries.End),
	admin.DeliveriesRenew:     withDecodedBody(admin.Deliveries.Renew),
}

func beginDelivery(d admin.Deliveries, pid int, body []byte) (any, error) {
	var request admin.DeliveryBegin
	if err := decodeDelivery(body, &request); err != nil {
		return nil, err
	}
	return d.Begin(pid, request)
}

func beginEffect(d admin.Deliveries, _ int, body []byte) (any, error) {
	var request admin.EffectBegin
	if err := decodeDelivery(body, &request); err != nil {
		refuseEffect(d, body, err)
		return nil, err
	}
	return d.BeginEffect(request)
}

// withDecodedBody adapts a method of [admin.Deliveries] that needs only its request.
func withDecodedBody[In, Out any](method func(admin.Deliveries, In) (Out, error)) deliveryMethod {
	return func(d admin.Deliveries, _ int, body []byte) (any, error) {
		var request In
		if err := decodeDelivery(body, &request); err != nil {
			return nil, err
		}
		return method(d, request)
	}
}

// deliveryRoutes returns the routes of deliveries. Only the number of connections limits them, because an effect whose
// end is turned away would be repeated.
func (a *api) deliveryRoutes() (all []route) {
	for _, path := range slices.Sorted(maps.Keys(deliveryMethods)) {
		all = append(all, route{"POST", path, accessToken, a.deliver})
	}
	return all
}

// deliver is the handler of all routes of deliveries.
func (a *api) deliver(w http.ResponseWriter, r *http.Request) (any, error) {
	owner, offered := a.Steps.(deliveriesOwner)
	if !offered {
		return nil, &admin.Error{Kind: admin.KindUnknown, Detail: "this instance accepts no deliveries"}
	}

	deliveries := owner.Deliveries()
	pid, _ := callerPID(r) // A caller from the network has none.
	if apihttp.OpensStream(r, deliveryProtocol) {
		stream := deliveryStream{deliveries: deliveries, pid: pid, log: a.Log}
		return nil, stream.serve(r.Context(), w)
	}

	body, err := apihttp.ReadAll(w, r, maxStepsBody)
	if err == nil {
		err = apihttp.ReadQuery(r, new(flag.FlagSet))
	}
	if err != nil {
		if r.URL.Path == admin.DeliveriesEffect {
			refuseEffect(deliveries, body, err)
		}
		return nil, err
	}

	answer, err := deliveryMethods[r.URL.Path](deliveries, pid, body)
	if delay, isDelayed := errors.AsType[*admin.DelayedError](err); isDelayed {
		defer a.delayed.Add(-1)
		if a.delayed.Add(1) <= maxDelayed {
			delay.Wait(r.Context())
		}
	}
	return answer, err
}

// decodeDelivery decodes the body of a request. It rejects invalid Unicode in a text, because replacing that would give
// two messages the same id.
func decodeDelivery(body []byte, request any) error {
	err := json.Unmarshal(body, request, json.RejectUnknownMembers(true))
	if err != nil && hasValidTexts(body) {
		err = json.Unmarshal(body, request, json.RejectUnknownMembers(true), jsontext.AllowInvalidUTF8(true))
	}
	if err == nil {
		return nil
	}

	detail := "the body is not the JSON expected here: " + strings.TrimPrefix(err.Error(), "json: ")
	if errors.Is(err, json.ErrUnknownName) {
		return apihttp.Unsupported(detail, "")
	}
	return admin.Usage(detail, "")
}

// hasValidTexts reports whether a request is valid Unicode, apart from escaped halves of surrogate pairs in a value or
// in content. JavaScript and Java have such strings, and the instance keeps those two fields as JSON.
func hasValidTexts(body []byte) bool {
	var fields map[string]jsontext.Value
	if !utf8.Valid(body) || json.Unmarshal(body, &fields, jsontext.AllowInvalidUTF8(true)) != nil {
		return false
	}

	for name, field := range fields {
		if name != "value" && name != "content" && !field.IsValid() {
			return false
		}
	}
	return true
}

// refuseEffect tells an attempt that its request for an effect could not be decoded. A handler that ignores the error
// would otherwise complete its message without that effect.
func refuseEffect(d admin.Deliveries, body []byte, why error) {
	var caller struct {
		Attempt string         `json:"attempt"`
		Inside  jsontext.Value `json:"inside"` // Its wrong type may be the very error.
	}

	// The decoder keeps the fields that come before an error.
	_ = json.Unmarshal(body, &caller, jsontext.AllowInvalidUTF8(true), jsontext.AllowDuplicateNames(true))
	inside, _ := strconv.ParseUint(strings.Trim(string(caller.Inside), `"`), 10, 64)
	d.RefuseEffect(caller.Attempt, inside, why)
}
