package adminserver

import (
	"encoding/json/v2"
	"errors"
	"flag"
	"net/http"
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
		if err := readQuery(r, new(flag.FlagSet)); err != nil {
			return nil, err
		}

		body, err := readAll(w, r, maxStepsBody)
		if err != nil {
			return nil, err
		}

		// This decoder rejects invalid Unicode. Replacing it would give two messages the same id.
		var request In
		if err := json.Unmarshal(body, &request, json.RejectUnknownMembers(true)); err != nil {
			detail := "the body is not the JSON expected here: " + strings.TrimPrefix(err.Error(), "json: ")
			if errors.Is(err, json.ErrUnknownName) {
				return nil, unsupported(detail, "")
			}
			return nil, admin.Usage(detail, "")
		}
		return method(owner.Deliveries(), request)
	}
}
