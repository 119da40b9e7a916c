package adminserver

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/apihttp"
	"github.com/interlok-ha/interlok-ha/internal/admin/promtext"
)

// api answers the HTTP requests to one listener. Each listener has an api of its own with its own limits, so
// that a flood of requests to one listener does not delay requests to the others.
type api struct {
	Config
	mux *http.ServeMux
	own func(*promtext.Metrics) // adds the metrics of the server itself; may be nil
	// accesses has the access of each route, by its method and path.
	accesses map[string]access

	streams, workers, waits, lists, slow *apihttp.Semaphore
	// delayed counts the requests of deliveries that wait for the stop signal.
	delayed atomic.Int32
}

// route is a pattern of http.ServeMux with its handler. A GET route also answers HEAD requests.
type route struct {
	method, path string
	access       access
	handler      handler
}

type handler = apihttp.Handler

// newAPI returns an api with the handlers of all routes.
func newAPI(cfg Config, own func(*promtext.Metrics)) *api {
	a := &api{
		Config: cfg, mux: http.NewServeMux(), own: own, accesses: map[string]access{},
		streams: apihttp.NewSemaphore(maxStreams, admin.KindFull),
		workers: apihttp.NewSemaphore(maxWorkers, admin.KindFull),
		waits:   apihttp.NewSemaphore(maxWaits, admin.KindBusy),
		lists:   apihttp.NewSemaphore(maxLists, admin.KindBusy),
		slow:    apihttp.NewSemaphore(maxSlow, admin.KindBusy),
	}
	methods := map[string][]string{}
	for _, r := range a.routes() {
		a.mux.HandleFunc(r.method+" "+r.path, apihttp.Answer(a.Log, r.handler))
		a.declareAccess(r)
		methods[r.path] = append(methods[r.path], r.method)
		if r.method == http.MethodGet {
			methods[r.path] = append(methods[r.path], http.MethodHead)
		}
	}
	delete(methods, digestPath) // another method than GET writes or removes the entry with the key "digest"
	for path, names := range methods {
		allow := strings.Join(slices.Sorted(slices.Values(names)), ", ")
		a.mux.HandleFunc(path, apihttp.Answer(a.Log, func(w http.ResponseWriter, r *http.Request) (any, error) {
			w.Header().Set("Allow", allow)
			return nil, &admin.Error{
				Kind:   admin.KindMethod,
				Detail: fmt.Sprintf("%s does not take %s", r.URL.Path, r.Method),
				Mend:   "use " + allow,
			}
		}))
	}
	a.mux.HandleFunc("/", apihttp.Answer(a.Log, func(_ http.ResponseWriter, r *http.Request) (any, error) {
		detail := "no such path: " + r.URL.Path
		return nil, &admin.Error{
			Kind:   admin.KindUnknown,
			Detail: detail,
			Mend:   "try /v1/status",
			State:  admin.StateUnsupported,
		}
	}))
	return a
}

// ServeHTTP routes a request. It first escapes the slashes and dots in a cache key, because http.ServeMux
// would otherwise clean "//" and ".." out of the path.
func (a *api) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if err := apihttp.AdmitProgram(w, r); err != nil {
		apihttp.WriteProblem(w, err)
		return
	}

	if rest, ok := strings.CutPrefix(r.URL.EscapedPath(), "/v1/cache/"); ok {
		if name, key, ok := strings.Cut(rest, "/"); ok {
			u := *r.URL
			u.RawPath = "/v1/cache/" + name + "/" + strings.NewReplacer("/", "%2F", ".", "%2E").Replace(key)
			r = r.WithContext(r.Context())
			r.URL = &u
		}
	}
	a.mux.ServeHTTP(w, r)
}

const digestPath = "/v1/cache/{cache}/digest"

func (a *api) routes() []route {
	all := []route{
		{"GET", "/v1/status", accessOpen, a.status},
		{"GET", "/v1/events", accessReader, a.streams.Limit(a.events)},
		{"GET", "/v1/history", accessOpen, a.slow.Limit(a.history)},
		{"GET", "/v1/profile", accessReader, a.slow.Limit(a.profile)},
		{"GET", "/v1/cache", accessToken, a.withCache(a.cacheStats)},
		{"POST", "/v1/cache", accessToken, a.withCache(a.slow.Limit(a.importLines))},
		{"GET", "/v1/cache/{cache}", accessToken, a.withCache(a.cache)},
		{"GET", digestPath, accessToken, a.digest},
		{"GET", "/v1/cache/{cache}/{key...}", accessToken, a.entryHandler(a.cacheGet)},
		{"PUT", "/v1/cache/{cache}/{key...}", accessToken, a.waits.Limit(a.entryHandler(a.cacheWrite))},
		{"DELETE", "/v1/cache/{cache}/{key...}", accessToken, a.waits.Limit(a.entryHandler(a.cacheWrite))},
		{"GET", "/v1/export", accessToken, a.streams.Limit(a.exportAll)},
		{"GET", "/v1/backup", accessToken, a.slow.Limit(a.backup)},
		{"GET", "/v1/in-flight", accessToken, a.withCache(a.inFlight)},
		{"POST", "/v1/steps", accessToken, a.withStream(a.waits.Limit(a.report))},
		{"POST", "/v1/switchover", accessToken, a.switchover},
		{"POST", admin.CancelHandoverPath, accessToken, operationHandler(a, a.cancelSwitchover)},
		{"POST", "/v1/drain", accessToken, a.drain},
		{"POST", "/v1/resume", accessToken, operationHandler(a, func(ctx context.Context, _ struct{}) (any, error) {
			return a.respond(a.Node.Resume(ctx))
		})},
		{"POST", "/v1/promote", accessToken, operationHandler(a, a.promote)},
		{"POST", "/v1/maintenance", accessToken, operationHandler(a, a.maintenance)},
		{"POST", "/v1/forget", accessToken, operationHandler(a, a.forget)},
		{"GET", "/v1/members", accessOpen, a.members},
		{"POST", "/v1/members/rm", accessToken, operationHandler(a, a.removeMember)},
		{"POST", "/v1/fence/confirm", accessToken, operationHandler(a, a.confirmFence)},
		{"POST", "/v1/acknowledge", accessToken, operationHandler(a, a.acknowledge)},
		{"POST", admin.AcknowledgeMessagesPath, accessToken, a.waits.Limit(operationHandler(a, a.acknowledgeMessages))},
		{"GET", "/v1/wait", accessToken, a.workers.Limit(a.wait)},
		{"POST", declarePath, accessToken, a.declare},
		{"GET", "/v1/openapi.json", accessOpen, a.openAPI},
		{"GET", "/metrics", accessOpen, a.sendMetrics},
	}
	all = append(all, a.dashboardRoutes()...)
	for path, check := range map[string]func(admin.Status) (probeAnswer, bool){
		"/healthz": alive, "/readyz": ready, "/slave": isRole(admin.RoleSlave), "/replica": isRole(admin.RoleSlave),
		"/master": isRole(admin.RoleMaster), "/primary": isRole(admin.RoleMaster), "/leader": isRole(admin.RoleMaster),
	} { // some load balancers send probes as OPTIONS requests
		all = append(all, route{"GET", path, accessProbe, a.probe(check)})
		all = append(all, route{"OPTIONS", path, accessProbe, a.probe(check)})
	}
	return slices.Concat(all, a.deliveryRoutes(), a.flowRoutes(), a.messageRoutes())
}

func (a *api) status(_ http.ResponseWriter, r *http.Request) (any, error) {
	return statusWithoutNils(a.statusFor(r)), nil
}

// operationHandler returns the HTTP handler for an operation such as a switchover. The handler calls carryOut
// with the decoded request body, and records the operation in the history.
func operationHandler[T any](a *api, carryOut func(ctx context.Context, body T) (answer any, err error)) handler {
	return func(w http.ResponseWriter, r *http.Request) (any, error) {
		var body T
		if err := readBody(w, r, &body); err != nil {
			return nil, err
		}
		answer, err := carryOut(r.Context(), body)
		// After a timeout the operation may still be carried out.
		if err == nil || admin.KindOf(err) == admin.KindTimeout {
			a.recordOrder(r, body)
		}
		return answer, err
	}
}

// respond returns the instance's current status as the answer to an operation, and passes err through.
func (a *api) respond(err error) (any, error) { return statusWithoutNils(a.Node.Status()), err }

func (a *api) promote(ctx context.Context, body admin.PromoteBody) (any, error) {
	return a.respond(a.Node.Promote(ctx, body.Force))
}

func (a *api) maintenance(ctx context.Context, body struct {
	On  *bool  `json:"on"` // nil is an error, so that a forgotten body does not end the maintenance
	For string `json:"for,omitempty"`
}) (_ any, err error) {
	var d time.Duration
	switch {
	case body.On == nil:
		err = admin.Usage("on is missing", `write {"on":true,"for":"`+admin.DefaultMaintenance+`"} or {"on":false}`)
	case *body.On:
		d, err = admin.ParseMaintenance(cmp.Or(body.For, admin.DefaultMaintenance))
	case body.For != "":
		err = admin.Usage(`the field "for" is set although "on" is false`, `leave for out, or write "on":true`)
	}
	if err != nil {
		return nil, err
	}
	return a.respond(a.Node.Maintenance(ctx, d))
}

func (a *api) wait(_ http.ResponseWriter, r *http.Request) (any, error) {
	node, ok := a.Node.(Waiter)
	pid, err := callerPID(r)
	if !ok || err != nil {
		return nil, &admin.Error{
			Kind:   admin.KindRefused,
			Detail: "only the command started by this instance may wait for it to become master",
		}
	}
	return node.Wait(r.Context(), pid)
}

// callerPID returns the process that has sent a request. It fails for a request from the network.
func callerPID(r *http.Request) (int, error) {
	from, _, _ := strings.Cut(r.RemoteAddr, " ")
	return strconv.Atoi(from)
}

func (a *api) forget(ctx context.Context, body admin.ForgetBody) (any, error) {
	node, ok := a.Node.(Forgetter)
	switch {
	case body.Name == "":
		return nil, admin.Usage("name is missing", `write {"name":"c"}`)
	case !ok:
		return nil, &admin.Error{Kind: admin.KindRefused, Detail: "this instance does not support removing voters"}
	}
	return a.respond(node.Forget(ctx, body.Name))
}

// readBody decodes the JSON body of a request. If there is no body, all fields stay zero.
func readBody(w http.ResponseWriter, r *http.Request, into any) error {
	b, err := apihttp.ReadAll(w, r, maxBody)
	if err != nil || len(bytes.TrimSpace(b)) == 0 {
		return err
	}
	dec := json.NewDecoder(bytes.NewReader(b))
	dec.DisallowUnknownFields()
	if err := dec.Decode(into); err != nil {
		return apihttp.BadBody(err)
	}
	if _, err := dec.Token(); !errors.Is(err, io.EOF) {
		return admin.Usage("the body continues after the end of the JSON object", "send one JSON object")
	}
	return nil
}

// statusWithoutNils replaces nil slices and maps with empty ones, so that JSON shows [] and {} instead of null.
func statusWithoutNils(s admin.Status) admin.Status {
	s.Schema = cmp.Or(s.Schema, admin.Schema)
	s.Peers = append([]admin.Peer{}, s.Peers...)
	if s.Cache != nil && s.Cache.InSync == nil {
		s.Cache = new(*s.Cache)
		s.Cache.InSync = []string{}
	}
	if s.Packets != nil && s.Packets.Dropped == nil {
		s.Packets = new(*s.Packets)
		s.Packets.Dropped = map[string]uint64{}
	}
	return s
}
