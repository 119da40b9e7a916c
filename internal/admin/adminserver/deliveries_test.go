package adminserver

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/admin"
)

// deliveryOperations describes the routes under /v1/deliveries for the OpenAPI document.
var deliveryOperations = []operation{
	{
		path: admin.DeliveriesBegin, methods: "POST",
		summary: fmt.Sprintf("Begin an attempt to process a message, unless the message has ended or is being "+
			"processed. The attempt expires if no request refers to it for %v. Each request under `/v1/deliveries` "+
			"is limited to 1 MiB, and is safe to repeat if its answer is lost", admin.MaxSilence),
		body: admin.DeliveryBegin{}, answers: map[int]any{200: admin.DeliveryAnswer{}},
		tries: []try{
			{admin.DeliveriesBegin, `{"attempt":"a","workflow":"orders","id":"o-17"}`, 200},
			{admin.DeliveriesBegin, `{"attempt":"a","workflow":"orders","id":17}`, 400},
			{admin.DeliveriesBegin, `{"attempt":"a","workflow":"orders","id":"\ud800"}`, 400},
			{admin.DeliveriesBegin, `{"attempt":"a","workflow":"orders","id":"o-17","content":"\ud800"}`, 200},
			{admin.DeliveriesBegin, `{"attempt":"a","workflow":"orders","content":"\ud800","id":"\ud800"}`, 400},
			{admin.DeliveriesBegin, `{"attempt":"a","workflow":"orders","id":"o-17","content":"` + "\xff" + `"}`, 400},
		},
	},
	{
		path: admin.DeliveriesEffect, methods: "POST",
		summary: "Begin an effect, such as a payment: commit its start, and return its idempotency key. If the " +
			"effect already has a stored outcome, return that outcome instead. A message can have 1,000 effects",
		body: admin.EffectBegin{}, answers: map[int]any{200: admin.DeliveryAnswer{}},
		tries: []try{
			{admin.DeliveriesEffect, `{"attempt":"a","call":1,"name":"charge"}`, 200},
			{admin.DeliveriesEffect, `{"attempt":"a","call":1,"nme":"charge"}`, 400},
		},
	},
	{
		path: admin.DeliveriesEffectEnd, methods: "POST",
		summary: "Record the outcome of an effect. If the results of a message's effects exceed 64 KiB in total, the " +
			"message is given up",
		body: admin.EffectEnd{}, answers: map[int]any{200: admin.DeliveryAnswer{}},
		tries: []try{{admin.DeliveriesEffectEnd, `{"attempt":"a","call":1,"outcome":"completed","value":[1]}`, 200}},
	},
	{
		path: admin.DeliveriesEnd, methods: "POST",
		summary: "End an attempt, and wait for the commit. The answer is 409 while an effect is in progress. It is " +
			"also 409 if an effect was refused or `value` exceeds 64 KiB, because the message then cannot end",
		body: admin.DeliveryEnd{}, answers: map[int]any{200: admin.DeliveryAnswer{}},
		tries: []try{{admin.DeliveriesEnd, `{"attempt":"a","outcome":"failed","error":"down"}`, 200}},
	},
	{
		path: admin.DeliveriesRenew, methods: "POST",
		summary: "Keep the listed attempts from expiring, and extend the time for which their effects may run",
		body:    admin.DeliveryRenewal{}, answers: map[int]any{200: admin.RenewalAnswer{}},
		tries: []try{{admin.DeliveriesRenew, `{"attempts":["a"]}`, 200}, {admin.DeliveriesRenew + "?x=1", `{}`, 400}},
	},
}

// fakeDeliveries gives a typical answer to each request.
type fakeDeliveries struct{}

func (*fakeSteps) Deliveries() admin.Deliveries { return fakeDeliveries{} }

func (fakeDeliveries) Begin(int, admin.DeliveryBegin) (admin.DeliveryAnswer, error) {
	return admin.DeliveryAnswer{State: admin.DeliveryCompleted, Value: json.RawMessage(`{"receipt":1}`)}, nil
}

func (fakeDeliveries) BeginEffect(admin.EffectBegin) (admin.DeliveryAnswer, error) {
	return admin.DeliveryAnswer{State: admin.DeliveryRun, Key: "k", ForMs: 2000}, nil
}

func (fakeDeliveries) RefuseEffect(string, uint64, error) {}

func (fakeDeliveries) EndEffect(admin.EffectEnd) (admin.DeliveryAnswer, error) {
	return admin.DeliveryAnswer{State: admin.DeliveryCompleted}, nil
}

func (fakeDeliveries) End(request admin.DeliveryEnd) (admin.DeliveryAnswer, error) {
	return admin.DeliveryAnswer{State: admin.DeliveryFailed, Error: request.Error}, nil
}

func (fakeDeliveries) Renew(admin.DeliveryRenewal) (admin.RenewalAnswer, error) {
	return admin.RenewalAnswer{ForMs: 2000, Refused: map[string]string{"b": "it was cancelled"}}, nil
}

func TestDeliveriesNeedTheRightsOfSteps(t *testing.T) {
	api := newAPI(Config{Node: newFakeNode(), Steps: &fakeSteps{}}, nil)
	port := new(CommandPort)
	token := port.Renew()

	callers := []struct {
		name       string
		listener   http.Handler
		from, auth string
		want       int
	}{
		{"the command with its token", port.restrict(api), "127.0.0.1:1", "Bearer " + token, http.StatusOK},
		{"a caller without a token", port.restrict(api), "127.0.0.1:1", "", http.StatusUnauthorized},
		{"another local user", publicOnly(api), stranger, "", http.StatusForbidden},
	}

	for _, op := range deliveryOperations {
		for _, caller := range callers {
			r := httptest.NewRequest(http.MethodPost, op.path, strings.NewReader(op.tries[0].body))
			r.RemoteAddr = caller.from
			r.Header.Set("Authorization", caller.auth)

			w := httptest.NewRecorder()
			caller.listener.ServeHTTP(w, r)
			if w.Code != caller.want {
				t.Errorf("%s gets %d from %s, want %d", caller.name, w.Code, op.path, caller.want)
			}
		}
	}
}

// refusalRecorder is a [Steps] that notes the attempt and the outer call of the last refused effect.
type refusalRecorder struct {
	fakeSteps
	fakeDeliveries
	refused string
}

func (r *refusalRecorder) Deliveries() admin.Deliveries { return r }

func (r *refusalRecorder) RefuseEffect(attempt string, inside uint64, _ error) {
	r.refused = fmt.Sprint(attempt, " inside ", inside)
}

func TestAttemptLearnsOfAnEffectThatCannotBeDecoded(t *testing.T) {
	requests := []struct{ query, body string }{
		{body: `{"id":7,"call":2,"name":"ship","attempt":"a","inside":1}`},
		{body: `{"nme":"ship","call":2,"attempt":"a","inside":1}`},
		{body: `{"id":"\ud800","call":2,"name":"ship","attempt":"a","inside":1}`},
		{body: `{"attempt":"a","inside":1,"call":2,"name":"ship","id":"a 27" screen"}`},
		{body: `{"inside":"1","call":"2","name":"ship","attempt":"a"}`},
		{body: `{"attempt":"a","inside":1,"call":2,"name":"ship","id":"` + strings.Repeat("x", maxStepsBody) + `"}`},
		{query: "?id=7", body: `{"attempt":"a","inside":1,"call":2,"name":"ship"}`},
	}

	for _, r := range requests {
		steps := new(refusalRecorder)
		api := newAPI(Config{Node: newFakeNode(), Steps: steps}, nil)

		w := httptest.NewRecorder()
		target := admin.DeliveriesEffect + r.query
		api.ServeHTTP(w, httptest.NewRequest(http.MethodPost, target, strings.NewReader(r.body)))
		if w.Code/100 != 4 || steps.refused != "a inside 1" {
			t.Errorf("%s %.80s gets %d, and the refusal is noted for %q", r.query, r.body, w.Code, steps.refused)
		}
	}
}
