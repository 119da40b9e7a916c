package adminserver

import (
	"cmp"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"flag"
	"net/http"
	"strconv"
	"strings"

	"github.com/interlok-ha/interlok-ha/internal/admin"
)

// deliveriesOwner is a [Steps] that also accepts deliveries over HTTP.
type deliveriesOwner interface{ Deliveries() admin.Deliveries }

// deliveryRoutes returns the routes of deliveries. Only the number of connections limits them, because an effect whose
// end is turned away would be repeated.
func (a *api) deliveryRoutes() []route {
	begin := func(w http.ResponseWriter, r *http.Request) (any, error) {
		pid, _ := callerPID(r) // A caller from the network has none.
		return deliveryHandler(a, func(d admin.Deliveries, request admin.DeliveryBegin) (admin.DeliveryAnswer, error) {
			return d.Begin(pid, request)
		})(w, r)
	}

	return []route{
		{"POST", admin.DeliveriesBegin, begin},
		{"POST", admin.DeliveriesEffect, deliveryHandler(a, admin.Deliveries.BeginEffect)},
		{"POST", admin.DeliveriesEffectEnd, deliveryHandler(a, admin.Deliveries.EndEffect)},
		{"POST", admin.DeliveriesEnd, deliveryHandler(a, admin.Deliveries.End)},
		{"POST", admin.DeliveriesRenew, deliveryHandler(a, admin.Deliveries.Renew)},
	}
}

// deliveryHandler returns the handler that passes the body of a request to a method of [admin.Deliveries].
func deliveryHandler[In, Out any](a *api, method func(admin.Deliveries, In) (Out, error)) handler {
	return func(w http.ResponseWriter, r *http.Request) (any, error) {
		owner, offered := a.Steps.(deliveriesOwner)
		if !offered {
			return nil, &admin.Error{Kind: admin.KindUnknown, Detail: "this instance accepts no deliveries"}
		}

		var request In
		body, err := readAll(w, r, maxStepsBody)
		if err == nil {
			err = cmp.Or(readQuery(r, new(flag.FlagSet)), decodeDelivery(body, &request))
		}
		if err != nil {
			if r.URL.Path == admin.DeliveriesEffect {
				refuseEffect(owner.Deliveries(), body, err)
			}
			return nil, err
		}
		return method(owner.Deliveries(), request)
	}
}

// decodeDelivery decodes the body of a request. It rejects invalid Unicode, because replacing that would give two
// messages the same id.
func decodeDelivery(body []byte, request any) error {
	err := json.Unmarshal(body, request, json.RejectUnknownMembers(true))
	if err == nil {
		return nil
	}

	detail := "the body is not the JSON expected here: " + strings.TrimPrefix(err.Error(), "json: ")
	if errors.Is(err, json.ErrUnknownName) {
		return unsupported(detail, "")
	}
	return admin.Usage(detail, "")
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
