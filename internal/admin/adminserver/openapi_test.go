package adminserver

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/apihttp"
	"github.com/interlok-ha/interlok-ha/internal/admin/promtext"
	"github.com/interlok-ha/interlok-ha/internal/cache/cachetypes"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
	"github.com/interlok-ha/interlok-ha/mirror"
	"github.com/interlok-ha/interlok-ha/test/system"
)

// openapi.json is made from the table below and from the types of the answers:
// UPDATE_GOLDEN=1 writes it. The tests hold it against the handlers.

type (
	object = map[string]any

	// operation is one method of one path, and how it is tried.
	operation struct {
		path, summary string
		methods       string // the first is described, the others answer alike
		params        []string
		body          any         // type of the request's body; nil: none
		answers       map[int]any // type of the body by status
		kind          string      // content type of them; empty: JSON
		tries         []try
	}
	// try is a request with the status it should have; an error may have any.
	try struct {
		target, body string
		want         int
	}
)

// Types that stand for themselves in the table of operations.
type (
	anyBytes    struct{}
	metricsText struct{}
)

var parameters = map[string]object{
	"serviceWaitMs": {
		"description": "A switchover, or the drain of a master, waits until the service has worked on the new master " +
			"for five seconds. This parameter limits that wait, counted from the start of the request. The maximum " +
			"is ten minutes. When the limit is reached, the request fails, but the handover is not undone. With 0 " +
			"the request does not wait for the service",
		"schema": object{"type": "integer", "minimum": 0},
	},
	"after": {
		"description": "Select only keys after this key. To get the next page, pass the field `next` of the previous " +
			"page",
		"schema": object{"type": "string"},
	},
	"afterEncoding": {
		"description": "Set this if the parameter `after` is encoded in base64",
		"schema":      object{"type": "string", "enum": []string{"base64"}},
	},
	"order": {
		"description": "Pass `any` to get an unsorted list, which is cheaper, because sorting by key reads the whole " +
			"cache for each page. For each further page, pass the field `order` of the previous page",
		"schema": object{"type": "string"},
	},
	"limit": {
		"description": "Return at most this many entries on a page",
		"schema":      object{"type": "integer", "minimum": 1, "maximum": admin.MaxPage, "default": defaultPage},
	},
	"state": {
		"description": "Select only entries in this state",
		"schema":      object{"type": "string", "enum": []string{"in-flight", "done", "failed"}},
	},
	"workflow": {"description": "Select only the messages of this workflow", "schema": object{"type": "string"}},
	"olderMs": {
		"description": "Select only entries that were last written at least this many milliseconds ago",
		"schema":      object{"type": "integer", "minimum": 1},
	},
	"orphans": {
		"description": "List only orphans, which are entries that a former master had and the current master lacks",
		"schema":      object{"type": "boolean"},
	},
	"copies": {
		"description": "Compare the copies even if an entry has the key `digest`",
		"schema":      object{"type": "integer", "enum": []int{1}},
	},
	"export": {
		"description": "Stream all entries with their values, one `CacheLine` on each line",
		"schema":      object{"type": "boolean"},
	},
	"orphan": {
		"description": "Act on the key's orphans, which are versions of the entry that only former masters had. GET " +
			"returns the newest orphan, and DELETE removes them all",
		"schema": object{"type": "boolean"},
	},
	"inFlight": {
		"description": "Mark the entry as unfinished, so that it is never evicted and never expires",
		"schema":      object{"type": "boolean"},
	},
	"timeoutMs": {
		"description": "The request times out after this many milliseconds",
		"schema":      object{"type": "integer", "minimum": 1, "default": apihttp.DefaultTimeout.Milliseconds()},
	},
	"cache": {
		"description": "Use the cache with this name. The default is FAILOVER_CACHE",
		"schema":      object{"type": "string"},
	},

	"watch": {
		"description": "Stream the changes from now on, one `CacheChange` on each line. You can combine `watch` only " +
			"with `from` and `prefix`",
		"schema": object{"type": "boolean"},
	},
	"prefix": {"description": "Select only keys that begin with this text", "schema": object{"type": "string"}},
	"from": {
		"description": "To `watch` all changes since you listed the entries, pass the field `position` of that " +
			"list's first page",
		"schema": object{"type": "string"},
	},
	"search": {
		"description": "Select only messages with this text in their id, workflow, step or error. Case is ignored",
		"schema":      object{"type": "string"},
	},
	"deep": {
		"description": "Make `search` also match a whole idempotency key, and the errors of effects and steps",
		"schema":      object{"type": "boolean"},
	},
	"inLabels": {
		"description": "Make `search` also match a whole label, as NAME=VALUE or as VALUE",
		"schema":      object{"type": "boolean"},
	},
	"exactFirst": {
		"description": "List first the messages whose id equals the `search` text, and then those with a matching " +
			"label",
		"schema": object{"type": "boolean"},
	},
	"messageAfter": {
		"name": "after", "description": "To get the next page, pass the field `next` of the previous page",
		"schema": object{"type": "string"},
	},
	"orderKey": {
		"description": "Select only runs with exactly this order key",
		"schema":      object{"type": "string"},
	},
	"label": {
		"description": "Select only messages with exactly this label, written as NAME=VALUE",
		"schema":      object{"type": "string"},
	},
	"since": {
		"description": "Set the start of the period, as a duration before now such as `3h`, or as an RFC 3339 time. " +
			"The default is `24h`",
		"schema": object{"type": "string"},
	},
	"newerMs": {
		"description": "Select only messages that were changed at most this many milliseconds ago",
		"schema":      object{"type": "integer", "minimum": 1},
	},
	"slowerThanUs": {
		"description": "Select only messages whose `tookUs` is at least this, and list the slowest first",
		"schema":      object{"type": "integer", "minimum": 1},
	},
	"timedStep": {
		"name": "step", "description": "Select and sort by the longest try of this step, in place of `tookUs`",
		"schema": object{"type": "string"},
	},
	"failedStep": {
		"description": "Select only messages in which this step has failed, also if a later try has succeeded",
		"schema":      object{"type": "string"},
	},
	"failedAttempt": {
		"description": "Select only messages in which an attempt has failed, and runs that have failed or are given up",
		"schema":      object{"type": "boolean"},
	},
	"anyEnding": {
		"description": "Also select by each try that is running or was interrupted, and by the time of a retried run",
		"schema":      object{"type": "boolean"},
	},
	"fromMs": {
		"description": "Count only the attempts and tries that ended at or after this time, in milliseconds since 1970",
		"schema":      object{"type": "integer", "minimum": 1},
	},
	"toMs": {
		"description": "Count only the attempts and tries that ended before this time, in milliseconds since 1970",
		"schema":      object{"type": "integer", "minimum": 1},
	},
	"messageState": {
		"name": "state",
		"description": "Select only messages in this state. `in-flight` includes `running` and `given-up`. " +
			"`repeated` selects messages in which a step may have had its effect twice. `unfinished` selects " +
			"messages that have an unfinished undo (a compensating action), or that the status reports as stuck. " +
			"`in-doubt` selects messages that have not succeeded, but may have had an effect",
		"schema": object{"type": "string", "enum": listedStates()},
	},
	"phase": {
		"description": "Select only `running` runs that are in this phase",
		"schema":      object{"type": "string", "enum": admin.Phases()},
	},
	"reuse": {
		"description": "Allow cached counts, so that polling stays cheap. The answer's field `ageMs` has the age of " +
			"the counts",
		"schema": object{"type": "boolean"},
	},
	"newest": {
		"description": "Return only this many messages, the most recently changed first",
		"schema":      object{"type": "integer", "minimum": 1},
	},
	"messageLimit": {
		"name": "limit", "description": "Return at most this many messages",
		"schema": object{"type": "integer", "minimum": 1, "maximum": admin.MaxMessages, "default": defaultPage},
	},
	"id": {
		"description": "Pass the id of a message or a run, or a run's cache key, `flow/WORKFLOW/ID`",
		"required":    true,
		"schema":      object{"type": "string"},
	},
	"idEncoding": {
		"description": "Set this if the parameter `id` is encoded in base64",
		"schema":      object{"type": "string", "enum": []string{"base64"}},
	},
	"brief": {
		"description": "Shorten long values, and leave out the middle of a long timeline",
		"schema":      object{"type": "boolean"},
	},
	"terms": {
		"description": "Also list the terms (periods under one master) that the replication log covers",
		"schema":      object{"type": "boolean"},
	},
	"lastMs": {
		"description": "Select only the most recently changed messages. Suppose that instance `a` made the newest " +
			"change. Then `lastMs=1000` selects that message, and those that `a` changed up to a second earlier",
		"schema": object{"type": "integer", "minimum": 1},
	},
}

const (
	probes   = "GET HEAD OPTIONS"
	reads    = "GET HEAD"
	ndjson   = "application/x-ndjson"
	problems = "application/problem+json"
)

var operations = slices.Concat(otherOperations, deliveryOperations)

var otherOperations = []operation{
	{path: "/v1/status", methods: reads,
		summary: "Return the status of the cluster as this instance sees it",
		answers: map[int]any{200: admin.Status{}}, tries: []try{{"/v1/status", "", 200}}},
	{path: "/v1/events", methods: reads,
		summary: "Stream the present state and then each event, as lines of JSON. For server-sent events, send " +
			"`Accept: text/event-stream`. The answer is 503 if too many streams are open",
		answers: map[int]any{200: admin.Event{}}, kind: ndjson, tries: []try{{"/v1/events", "", 200}}},
	{path: "/v1/history", methods: reads,
		summary: "List which instance was master at which time, oldest first. The list combines the records of all " +
			"reachable instances",
		answers: map[int]any{200: admin.History{}}, tries: []try{{"/v1/history", "", 200}}},
	{path: "/v1/profile", methods: reads,
		summary: "Return how often and for how long each workflow and step has run. The figures cover all masters, " +
			"and are given in total and for each minute or hour",
		params:  []string{"since"},
		answers: map[int]any{200: admin.Profile{}},
		tries: []try{
			{"/v1/profile", "", 200}, {"/v1/profile?since=3h", "", 200}, {"/v1/profile?since=-3h", "", 400},
			{"/v1/profile?since=2026-12-24T22:00:00Z", "", 200},
		}},
	{path: "/v1/cache", methods: reads,
		summary: "List the caches, and show how complete this instance's copy of each is",
		answers: map[int]any{200: admin.CacheStats{}},
		params:  []string{"terms"},
		tries:   []try{{"/v1/cache", "", 200}, {"/v1/cache?terms=1", "", 200}, {"/v1/cache?x=1", "", 400}}},
	{path: "/v1/cache", methods: "POST",
		summary: "Import exported entries, one on each line. The import stops at the first error, and the answer's " +
			"field `taken` counts the lines that were written",
		params: []string{"cache", "timeoutMs"}, body: anyBytes{},
		answers: map[int]any{200: admin.Imported{}}, tries: []try{
			{"/v1/cache", `{"cache":"FAILOVER_CACHE","key":"k","value":"v","inFlight":true}`, 200},
			{"/v1/cache?cache=other", "{", 400},
		}},
	{path: "/v1/cache/{cache}", methods: reads, summary: "List the entries by key, one page at a time",
		params: []string{
			"after", "afterEncoding", "order", "limit", "state", "workflow", "olderMs", "lastMs", "prefix",
			"orphans", "watch",
			"from", "export",
		},
		answers: map[int]any{200: admin.CachePage{}}, tries: []try{{"/v1/cache/FAILOVER_CACHE", "", 200},
			{"/v1/cache/FAILOVER_CACHE?limit=1&state=in-flight&workflow=w&after=a", "", 200},
			{"/v1/cache/FAILOVER_CACHE?orphans=true", "", 200}, {"/v1/cache/FAILOVER_CACHE?order=any", "", 200},
			{"/v1/cache/FAILOVER_CACHE?order=x", "", 400}, {"/v1/cache/FAILOVER_CACHE?limit=0", "", 400},
			{"/v1/cache/none", "", 404}}},
	{path: digestPath, methods: reads,
		summary: "Compare all instances' copies of the cache. Pass `copies=1`. Otherwise, if a cache entry has the " +
			"key `digest`, this path returns that entry instead",
		params:  []string{"copies"},
		answers: map[int]any{200: cachetypes.Comparison{}}, tries: []try{
			{"/v1/cache/FAILOVER_CACHE/digest", "", 200}, {"/v1/cache/FAILOVER_CACHE/digest?copies=1", "", 200},
			{"/v1/cache/FAILOVER_CACHE/digest?orphan=1", "", 404}, {"/v1/cache/none/digest", "", 404},
		}},
	{path: "/v1/cache/{cache}/{key}", methods: reads,
		summary: "Return one entry. To get only its value, send `Accept: application/octet-stream`",
		params:  []string{"orphan"},
		answers: map[int]any{200: admin.CacheItem{}}, tries: []try{
			{"/v1/cache/FAILOVER_CACHE/KEY", "", 200}, {"/v1/cache/FAILOVER_CACHE/nobody", "", 404},
		}},
	{path: "/v1/cache/{cache}/{key}", methods: "PUT", summary: "Write an entry; the body is the value",
		params: []string{"inFlight", "timeoutMs"}, body: anyBytes{},
		answers: map[int]any{200: admin.Written{}}, tries: []try{
			{"/v1/cache/FAILOVER_CACHE/new?inFlight=true&timeoutMs=100", "value", 200},
			{"/v1/cache/FAILOVER_CACHE/new?timeoutMs=0", "value", 400},
		}},
	{path: "/v1/cache/{cache}/{key}", methods: "DELETE", summary: "Remove a cache entry",
		params:  []string{"orphan", "timeoutMs"},
		answers: map[int]any{200: admin.Written{}}, tries: []try{
			{"/v1/cache/FAILOVER_CACHE/KEY", "", 200}, {"/v1/cache/FAILOVER_CACHE/nobody", "", 404},
		}},
	{path: "/v1/in-flight", methods: reads,
		summary: "List the messages that were begun and are not finished. Each comes with its unfinished steps, and " +
			"with what it may have published",
		params: []string{"cache", "after", "afterEncoding", "order", "limit", "workflow", "olderMs", "lastMs",
			"prefix"},
		answers: map[int]any{200: admin.CachePage{}}, tries: []try{
			{"/v1/in-flight", "", 200}, {"/v1/in-flight?state=done", "", 400},
		}},
	{path: "/v1/steps", methods: "POST",
		summary: "Report that a processing step of a message has started or ended. An array reports several steps. " +
			"After a 429, wait as long as Retry-After says",
		params: []string{"timeoutMs"}, body: []admin.Step{},
		answers: map[int]any{200: admin.StepsAnswer{}}, tries: []try{
			{"/v1/steps", oneStep, 200}, {"/v1/steps", "[" + oneStep + "]", 200}, {"/v1/steps", "{}", 400},
		}},
	{
		path: admin.FlowStart, methods: "POST",
		summary: "Start a run of a durable workflow, unless the run exists, and wait for the commit",
		params:  []string{"timeoutMs"}, body: flowapi.Run{}, answers: map[int]any{200: flowapi.Run{}},
		tries: []try{
			{admin.FlowStart, `{"workflow":"w","id":"1","input":[1]}`, 200},
			{admin.FlowStart, `{"workflow":"w","id":"1","orderKey":"k"}`, 200},
			{admin.FlowStart, `{"workflow":"w","id":"1","orderKey":""}`, 400},
			{admin.FlowStart, `{"x":1}`, 400},
		},
	},
	{
		path: admin.FlowSend, methods: "POST",
		summary: "Send a signal to a run, and wait for the commit. Any instance accepts this request",
		params:  []string{"timeoutMs"}, body: flowapi.Signal{}, answers: map[int]any{200: flowapi.Run{}},
		tries: []try{{admin.FlowSend, `{"workflow":"w","id":"1","name":"paid","key":"k","value":1}`, 200}},
	},
	{
		path: admin.FlowWait, methods: "POST",
		summary: "Wait until a run has ended or the timeout has passed, and return the run's state",
		params:  []string{"timeoutMs"}, body: flowapi.Run{}, answers: map[int]any{200: flowapi.Outcome{}},
		tries: []try{{admin.FlowWait, `{"workflow":"w","id":"1"}`, 200}, {admin.FlowWait, `{}{}`, 400}},
	},
	{
		path: admin.FlowState, methods: "POST",
		summary: "Return the present state of a run, with its completed steps",
		params:  []string{"timeoutMs"}, body: flowapi.Run{}, answers: map[int]any{200: flowapi.RunState{}},
		tries: []try{{admin.FlowState, `{"workflow":"w","id":"1"}`, 200}},
	},
	{
		path: admin.FlowList, methods: "POST",
		summary: "List the runs of a workflow, the most recently started first",
		params:  []string{"timeoutMs"}, body: flowapi.RunQuery{}, answers: map[int]any{200: flowapi.RunList{}},
		tries: []try{{admin.FlowList, `{"workflow":"w","phase":"queued"}`, 200}},
	},
	{
		path: admin.FlowCancel, methods: "POST",
		summary: "Cancel a run. Any instance accepts this request, and it is safe to repeat",
		params:  []string{"timeoutMs"}, body: flowapi.Run{}, answers: map[int]any{200: flowapi.Cancellation{}},
		tries: []try{{admin.FlowCancel, `{"workflow":"w","id":"1"}`, 200}},
	},
	{
		path: admin.MessagesWorkflows, methods: reads,
		summary: "List the workflows, each with its counts of runs and its next scheduled start",
		params:  []string{"reuse"}, answers: map[int]any{200: admin.WorkflowList{}},
		tries: []try{{admin.MessagesWorkflows + "?reuse=1", "", 200}},
	},
	{
		path: admin.FlowWork, methods: "POST",
		summary: "Stream tasks to a program that executes durable workflows, one task on each line. The request " +
			"names the workflows that the program defines",
		body: flowapi.Work{}, answers: map[int]any{200: flowapi.Task{}}, kind: ndjson,
		tries: []try{{admin.FlowWork, `{"workflows":[{"name":"w"}]}`, 200}},
	},
	{
		path: admin.FlowReport, methods: "POST",
		summary: "Record the progress of a workflow's run, and wait for the commit",
		body:    flowapi.Report{}, answers: map[int]any{200: flowapi.Answer{}},
		tries: []try{{admin.FlowReport, `{"attempt":"a","op":"begin","step":"s#1"}`, 200}},
	},
	{
		path: admin.MessagesPath, methods: reads,
		summary: "List messages and runs, the most recently changed first",
		params: []string{
			"messageState", "phase", "workflow", "orderKey", "label", "search", "deep", "olderMs", "newerMs",
			"slowerThanUs", "timedStep", "failedStep", "failedAttempt", "anyEnding", "fromMs", "toMs", "messageLimit",
			"inLabels", "exactFirst", "messageAfter",
		},
		answers: map[int]any{200: admin.MessagePage{}},
		tries: []try{
			{admin.MessagesPath + "?state=given-up&limit=1", "", 200}, {admin.MessagesPath + "?state=x", "", 400},
			{admin.MessagesPath + "?after=17.by0x&exactFirst=1", "", 200}, {admin.MessagesPath + "?after=17", "", 400},
		},
	},
	{
		path: admin.MessagesAll, methods: reads,
		summary: "Stream all messages and runs, one on each line. They are unsorted unless you pass `newest`",
		params: []string{
			"messageState", "phase", "workflow", "orderKey", "label", "search", "deep", "olderMs", "newerMs", "newest",
			"slowerThanUs", "timedStep", "failedStep", "failedAttempt", "anyEnding", "fromMs", "toMs",
		},
		answers: map[int]any{200: admin.Message{}}, kind: ndjson,
		tries: []try{{admin.MessagesAll, "", 200}, {admin.MessagesAll + "?limit=1", "", 400}},
	},
	{
		path: admin.MessagesShow, methods: reads,
		summary: "Return the history of one message. The answer is 400 if its id is ambiguous",
		params:  []string{"id", "idEncoding", "workflow", "brief"}, answers: map[int]any{200: admin.MessageDetail{}},
		tries: []try{{admin.MessagesShow + "?id=a/..//b&brief=1", "", 200}, {admin.MessagesShow, "", 400}},
	},
	{
		path: admin.MessagesRetry, methods: "POST",
		summary: "Resume a run that has failed, was given up or was cancelled. If the run is waiting to retry a " +
			"failed step, set the field `now` to retry the step at once",
		body: admin.MessageBody{}, answers: map[int]any{200: admin.Message{}},
		tries: []try{{admin.MessagesRetry, `{"id":"1"}`, 200}, {admin.MessagesRetry, "", 400}},
	},
	{
		path: admin.MessagesCancel, methods: "POST",
		summary: "Cancel a run or a message",
		body:    admin.MessageBody{}, answers: map[int]any{200: admin.Message{}},
		tries: []try{
			{admin.MessagesCancel, `{"id":"1"}`, 200}, {admin.MessagesCancel, `{"id":"1","timeoutMs":-1}`, 400},
		},
	},
	{path: "/v1/switchover", methods: "POST",
		summary: "Make another instance master, and wait until the service works there",
		params:  []string{"serviceWaitMs"},
		body:    admin.SwitchoverBody{},
		answers: map[int]any{200: admin.SwitchoverAnswer{}}, tries: []try{
			{"/v1/switchover", `{"to":"b","timeoutMs":5000}`, 200}, {"/v1/switchover", "", 200},
			{"/v1/switchover", "[]", 400}, {"/v1/switchover?serviceWaitMs=0", "", 200},
			{"/v1/switchover?serviceWaitMs=soon", "", 400},
		}},
	{path: admin.CancelHandoverPath, methods: "POST",
		summary: "Cancel a handover that is still waiting for its successor or for a running job",
		answers: map[int]any{200: admin.Status{}}, tries: []try{{admin.CancelHandoverPath, "", 200}}},
	{path: "/v1/drain", methods: "POST", summary: "Take this instance out of service until it is resumed",
		params: []string{"serviceWaitMs"}, body: admin.ForceBody{}, answers: map[int]any{200: admin.Status{}},
		tries: []try{{"/v1/drain", `{"force":true}`, 200}, {"/v1/drain?serviceWaitMs=5000", "", 200},
			{"/v1/drain?serviceWaitMs=soon", "", 400}}},
	{path: "/v1/resume", methods: "POST", summary: "Put a drained instance back into service",
		answers: map[int]any{200: admin.Status{}}, tries: []try{{"/v1/resume", "", 200},
			{"/v1/resume", `{"x":1}`, 400}}},
	{path: "/v1/promote", methods: "POST",
		summary: "Make this instance try to become master. With `force`, it becomes master even without enough " +
			"votes. The field `yes` is accepted, but has no effect",
		body: admin.PromoteBody{}, answers: map[int]any{200: admin.Status{}},
		tries: []try{{"/v1/promote", `{"force":true,"yes":true}`, 200}}},
	{path: "/v1/maintenance", methods: "POST",
		summary: "Begin or end maintenance, which suspends takeovers in the whole cluster. The field `for` sets the " +
			"duration of maintenance, by default " + admin.DefaultMaintenance,
		body:    admin.MaintenanceBody{},
		answers: map[int]any{200: admin.Status{}}, tries: []try{
			{"/v1/maintenance", `{"on":true,"for":"30m"}`, 200}, {"/v1/maintenance", `{"on":true}`, 200},
			{"/v1/maintenance", `{}`, 400},
		}},
	{path: "/v1/acknowledge", methods: "POST",
		summary: "Clear all problems and advice that report a past event, such as `entries-lost`. On the master, " +
			"this also clears the advice `in-doubt` for every message",
		answers: map[int]any{200: admin.Status{}}, tries: []try{{"/v1/acknowledge", "", 200}}},
	{path: admin.AcknowledgeMessagesPath, methods: "POST",
		summary: "Clear the warnings about the messages listed in `ids`",
		body:    admin.AcknowledgeBody{}, answers: map[int]any{200: admin.Status{}},
		tries: []try{{admin.AcknowledgeMessagesPath, `{"ids":["1"]}`, 200},
			{admin.AcknowledgeMessagesPath, `{"ids":[""]}`, 400},
			{admin.AcknowledgeMessagesPath, "", 400}}},
	{path: "/v1/forget", methods: "POST",
		summary: "Declare that an instance will not return. The cluster then stops waiting for that instance's vote " +
			"and its copy of the cache",
		body:    admin.ForgetBody{},
		answers: map[int]any{200: admin.Status{}}, tries: []try{
			{"/v1/forget", `{"name":"c"}`, 200}, {"/v1/forget", "", 400},
		}},
	{path: "/v1/export", methods: reads, summary: "Stream a consistent snapshot of all caches",
		kind: ndjson, answers: map[int]any{200: admin.CacheLine{}}, tries: []try{{"/v1/export", "", 404}}},
	{path: "/v1/backup", methods: reads, summary: "Return a backup. This instance's copy of the cache must be in sync",
		kind: "application/octet-stream", answers: map[int]any{200: anyBytes{}}, tries: []try{{"/v1/backup", "", 409}}},
	{path: "/v1/members", methods: reads,
		summary: "List the members of the cluster, including unreachable ones",
		answers: map[int]any{200: admin.Members{}}, tries: []try{{"/v1/members", "", 200}}},
	{path: "/v1/members/rm", methods: "POST",
		summary: "Remove a member permanently",
		body:    admin.RemoveMemberBody{},
		answers: map[int]any{200: admin.Members{}},
		tries:   []try{{"/v1/members/rm", `{"name":"c"}`, 200}, {"/v1/members/rm", "", 400}}},
	{path: "/v1/fence/confirm", methods: "POST", body: admin.ConfirmBody{}, answers: map[int]any{200: admin.Status{}},
		summary: "Confirm that a former master's machine is off, so that this master starts the service without " +
			"the fence command",
		tries: []try{{"/v1/fence/confirm", `{"name":"c"}`, 200}, {"/v1/fence/confirm", "", 400}}},
	{path: "/v1/wait", methods: reads,
		summary: "Wait until the service may begin its work as master, and return its new environment variables. " +
			"This is for a service in warm standby, which already runs on a slave. Only the service itself may call " +
			"this route",
		answers: map[int]any{200: map[string]string{}}, tries: []try{{"/v1/wait", "", 409}}},
	{path: declarePath, methods: "POST",
		summary: "Report that the service is starting, has started, has failed to start, or is stopping. Only the " +
			"service itself may call this route",
		body: admin.Declaration{}, answers: map[int]any{200: admin.DeclarationAnswer{}},
		tries: []try{
			{declarePath, `{"state":"started"}`, 409}, {declarePath, `{"state":"up"}`, 400},
			{declarePath, `{"state":"failed","reason":"` + strings.Repeat("x", maxReason+1) + `"}`, 400},
		}},
	{path: "/v1/openapi.json", methods: reads, summary: "Return the OpenAPI document",
		answers: map[int]any{200: object{}}, tries: []try{{"/v1/openapi.json", "", 200}}},
	{path: "/metrics", methods: reads, summary: "Return the metrics for Prometheus",
		answers: map[int]any{200: metricsText{}}, kind: promtext.ContentType, tries: []try{{"/metrics", "", 200}}},
	{path: "/healthz", methods: probes,
		summary: "Answer 200 as long as the instance is alive",
		answers: map[int]any{200: probeAnswer{}}, tries: []try{{"/healthz", "", 200}}},
	{path: "/readyz", methods: probes,
		summary: "Answer 200 if this instance works as master, or could take over now. Otherwise answer 503 " +
			"with the reason, such as maintenance or an incomplete copy of the cache",
		answers: map[int]any{200: probeAnswer{}, 503: probeAnswer{}}, tries: []try{{"/readyz", "", 200}}},
	{path: "/master", methods: probes,
		summary: "Answer 200 if this instance is master and its service is ready, and otherwise 503",
		answers: map[int]any{200: probeAnswer{}, 503: probeAnswer{}}, tries: []try{{"/master", "", 200}}},
	{path: "/primary", methods: probes,
		summary: "This route is an alias of `/master`",
		answers: map[int]any{200: probeAnswer{}, 503: probeAnswer{}}, tries: []try{{"/primary", "", 200}}},
	{path: "/leader", methods: probes,
		summary: "This route is an alias of `/master`",
		answers: map[int]any{200: probeAnswer{}, 503: probeAnswer{}}, tries: []try{{"/leader", "", 200}}},
	{path: "/slave", methods: probes,
		summary: "Answer 200 if this instance is a slave, and otherwise 503",
		answers: map[int]any{200: probeAnswer{}, 503: probeAnswer{}}, tries: []try{{"/slave", "", 503}}},
	{path: "/", methods: reads, summary: "Return the dashboard", answers: map[int]any{200: metricsText{}},
		kind: dashboardTypes["/"], tries: []try{{"/", "", 200}}},
	asset("/dashboard.css", "The dashboard's style"),
	asset("/dashboard.js", "The dashboard's frame"),
	asset("/page.js", "The dashboard's helpers"),
	asset("/cluster.js", "The dashboard's view of the cluster"),
	asset("/timeline.js", "The dashboard's timeline of masters"),
	asset("/orders.js", "The dashboard's buttons"),
	asset("/messages.js", "The dashboard's search"),
	asset("/message.js", "The dashboard's page of one message"),
	asset("/trace.js", "The dashboard's chart of one message"),
	asset("/slowest.js", "The dashboard's links from figures to messages"),
	asset("/profile.js", "The dashboard's view of the profile"),
	{path: "/replica", methods: probes,
		summary: "This route is an alias of `/slave`",
		answers: map[int]any{200: probeAnswer{}, 503: probeAnswer{}}, tries: []try{{"/replica", "", 503}}},
}

// enums are the words that a field may hold, where the list is closed.
var enums = map[string][]string{
	"Instance.role": {admin.RoleMaster, admin.RoleSlave}, "Peer.role": {admin.RoleMaster, admin.RoleSlave},
	"Event.role": {admin.RoleMaster, admin.RoleSlave}, "CacheStats.role": {admin.RoleMaster, admin.RoleSlave},
	"Instance.state": {admin.StateListening, admin.StateSlave, admin.StateClaiming, admin.StateMaster,
		admin.StateDraining, admin.StateDrained, admin.StateMaintenance, admin.StateFault},
	"Service.state": {admin.ServiceWorks, admin.ServiceDown, admin.ServiceUnknown},
	"CacheEntry.todo": {admin.TodoWait, admin.TodoRepeat, admin.TodoCheck, admin.TodoFinish, admin.TodoLook,
		admin.TodoRetry},
	"Step.kind": {admin.StepWorkflow, admin.StepChannel, admin.StepConsumer, admin.StepService,
		admin.StepProducer}, "Step.phase": {admin.StepStarted, admin.StepCompleted, admin.StepFailed},
	"DeliveryAnswer.state": {"run", "busy", "completed", "failed", "permanent"},
	"DeliveryEnd.outcome":  {"completed", "failed", "permanent", "interrupted"},
	"EffectEnd.outcome":    {"completed", "failed", "permanent", "interrupted", "unstored"},
}

// schemas collects the types that are met.
type schemas map[string]object

func nameOf(t reflect.Type) string { return strings.ToUpper(t.Name()[:1]) + t.Name()[1:] }

func (all schemas) of(t reflect.Type) object {
	switch t {
	case reflect.TypeFor[admin.Time]():
		return object{"type": "string", "format": "date-time"}
	case reflect.TypeFor[json.RawMessage]():
		return object{"description": "any JSON value"}
	case reflect.TypeFor[anyBytes]():
		return object{"type": "string", "format": "binary"}
	case reflect.TypeFor[metricsText]():
		return object{"type": "string"}
	}
	switch t.Kind() {
	case reflect.String:
		if items, ok := t.MethodByName("Items"); ok { // a List
			return all.of(items.Type.Out(0))
		}
		return object{"type": "string"}
	case reflect.Float64:
		return object{"type": "number"}
	case reflect.Bool:
		return object{"type": "boolean"}
	case reflect.Int, reflect.Int64, reflect.Uint32:
		return object{"type": "integer", "format": "int64"}
	case reflect.Uint64:
		return object{"type": "integer", "format": "int64", "minimum": 0}
	case reflect.Slice, reflect.Array:
		return object{"type": "array", "items": all.of(t.Elem())}
	case reflect.Map:
		if t.Elem().Kind() == reflect.Interface {
			return object{"type": "object"}
		}
		return object{"type": "object", "additionalProperties": all.of(t.Elem())}
	case reflect.Pointer:
		s := all.of(t.Elem())
		if _, ok := s["$ref"]; ok {
			return object{"nullable": true, "allOf": []object{s}}
		}
		s["nullable"] = true
		return s
	case reflect.Struct:
		name := nameOf(t)
		if _, met := all[name]; !met {
			all[name] = object{}
			properties, required := object{}, []string{}
			all.fields(t, name, properties, &required)
			all[name] = object{"type": "object", "properties": properties}
			if len(required) > 0 {
				slices.Sort(required)
				all[name]["required"] = required
			}
		}
		return object{"$ref": "#/components/schemas/" + name}
	}
	panic("no schema for " + t.String())
}

func (all schemas) fields(t reflect.Type, name string, properties object, required *[]string) {
	for f := range t.Fields() {
		if f.Anonymous {
			all.fields(f.Type, name, properties, required)
			continue
		}
		tag, options, _ := strings.Cut(f.Tag.Get("json"), ",")
		if tag == "-" || !f.IsExported() {
			continue
		}
		t := f.Type
		if options == "omitempty" && t.Kind() == reflect.Pointer {
			t = t.Elem() // left out rather than null
		}
		s := all.of(t)
		if words := enums[name+"."+tag]; words != nil {
			s["enum"] = words
		}
		if name+"."+tag == "Status.problems" {
			s["description"] = describeProblems()
		}
		properties[tag] = s
		if options == "" {
			*required = append(*required, tag)
		}
	}
}

// document makes the OpenAPI document.
func document() object {
	accesses := newAPI(Config{}, nil)
	all, paths := schemas{}, object{}
	problem := object{
		"description": "What went wrong, RFC 9457",
		"content":     object{problems: object{"schema": all.of(reflect.TypeFor[admin.Problem]())}},
	}
	for _, op := range operations {
		item, _ := paths[op.path].(object)
		if item == nil {
			item = object{}
			paths[op.path] = item
		}
		var params []object
		for rest := op.path; ; {
			_, after, ok := strings.Cut(rest, "{")
			if !ok {
				break
			}
			name, tail, _ := strings.Cut(after, "}")
			params, rest = append(params, object{
				"name":     name,
				"in":       "path",
				"required": true,
				"schema":   object{"type": "string"},
			}), tail
		}
		for _, name := range op.params {
			p := object{"name": name, "in": "query"}
			maps.Copy(p, parameters[name])
			params = append(params, p)
		}
		for i, method := range strings.Fields(op.methods) {
			responses := object{"default": problem}
			for code, body := range op.answers {
				content := object{"schema": all.of(reflect.TypeOf(body))}
				answer := object{"description": http.StatusText(code), "content": object{kindOf(op): content}}
				if op.kind == ndjson {
					answer["content"].(object)["text/event-stream"] = object{"schema": object{"type": "string"}}
				}
				if op.path == "/v1/cache/{cache}" {
					answer["content"].(object)[ndjson] = object{"schema": all.of(reflect.TypeFor[admin.CacheChange]())}
				}
				if op.path == "/v1/cache/{cache}/{key}" && op.methods == reads {
					answer["content"].(object)["application/octet-stream"] = object{
						"schema": object{"type": "string", "format": "binary"},
					}
				}
				if method == http.MethodHead {
					delete(answer, "content")
				}
				responses[fmt.Sprint(code)] = answer
			}
			summary := op.summary
			if i > 0 {
				summary = "As GET" + map[string]string{http.MethodHead: ", without the body"}[method]
			}
			o := object{"operationId": operationID(method, op.path), "summary": summary, "responses": responses}
			if len(params) > 0 {
				o["parameters"] = params
			}
			if op.body != nil {
				kind := "application/json"
				if op.body == any(anyBytes{}) {
					kind = "application/octet-stream"
				}
				o["requestBody"] = object{"content": object{kind: object{"schema": all.of(reflect.TypeOf(op.body))}}}
				if op.path == "/v1/steps" {
					one := object{
						"oneOf": []object{all.of(reflect.TypeFor[admin.Step]()), all.of(reflect.TypeOf(op.body))},
					}
					o["requestBody"] = object{"required": true, "content": object{kind: object{"schema": one}}}
				}
			}
			tokens := []object{{"token": []string{}}, {"reader": []string{}}}
			switch declared := accesses.accessOf(&http.Request{Method: method, URL: &url.URL{Path: op.path}}); {
			case declared == accessToken:
				o["security"] = tokens[:1]
			case declared == accessReader:
				o["security"] = tokens
			case op.path == "/v1/status" || op.path == "/v1/history": // A token is optional, and adds the details.
				o["security"] = append([]object{{}}, tokens...)
			}
			item[strings.ToLower(method)] = o
		}
	}
	return object{
		"openapi": "3.0.3",
		"info": object{"title": "interlok-ha", "version": "1", "license": object{
			"name": "Apache-2.0",
			"url":  "https://www.apache.org/licenses/LICENSE-2.0",
		},
			"description": "One instance of interlok-ha: who is master, orders, and the cache. Fields may be added " +
				"to answers.\n\n" +
				"On the Unix socket the kernel says who asks, and no token is needed. Over TCP, also on loopback, " +
				"each route that is not open needs the token of failover.admin.token.file. Some also accept that of " +
				"failover.admin.reader.token.file, and then show no input, result or value. Without a token, " +
				"and for other users of the socket, the open routes answer with codes, counts and names."},
		"servers": []object{{"url": "/"}},
		"paths":   paths,
		"components": object{
			"schemas": all,
			"securitySchemes": object{
				"token":  object{"type": "http", "scheme": "bearer"},
				"reader": object{"type": "http", "scheme": "bearer"},
			},
		},
	}
}

func kindOf(op operation) string {
	if op.kind == "" {
		return "application/json"
	}
	return op.kind
}

func operationID(method, path string) string {
	id := strings.ToLower(method)
	for _, word := range strings.FieldsFunc(path, func(r rune) bool { return strings.ContainsRune("/{}-.", r) }) {
		id += strings.ToUpper(word[:1]) + word[1:]
	}
	return id
}

// The document is what the types and the table say.
func TestOpenAPIGolden(t *testing.T) {
	b, err := json.MarshalIndent(document(), "", " ")
	if err != nil {
		t.Fatal(err)
	}
	b = append(b, '\n')
	if os.Getenv("UPDATE_GOLDEN") != "" {
		if err := os.WriteFile("openapi.json", b, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	have, err := os.ReadFile("openapi.json")
	if err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(have, b) {
		t.Error("openapi.json is not what the types say: run make reference, and read the difference")
	}
}

// parsed is the document as a reader has it.
func parsed(t *testing.T) object {
	t.Helper()
	var doc object
	if err := json.Unmarshal(openAPIDocument, &doc); err != nil {
		t.Fatal(err)
	}
	return doc
}

var everyMethod = []string{"GET", "HEAD", "OPTIONS", "POST", "PUT", "PATCH", "DELETE", "TRACE"}

// described are the methods of the document's paths.
func described(doc object) map[string][]string {
	all := map[string][]string{}
	for path, item := range doc["paths"].(object) {
		for method := range item.(object) {
			all[path] = append(all[path], strings.ToUpper(method))
		}
		slices.Sort(all[path])
	}
	return all
}

// Each route is in the document with its methods, and nothing else is.
func TestOpenAPIRoutes(t *testing.T) {
	want, got := described(parsed(t)), map[string][]string{}
	for _, r := range newAPI(Config{Node: newFakeNode(), Caches: newFakeCaches(), Flows: fakeFlows{}}, nil).routes() {
		path := strings.NewReplacer("{$}", "", "...}", "}").Replace(r.path)
		got[path] = append(got[path], r.method)
		if r.method == "GET" {
			got[path] = append(got[path], "HEAD")
		}
		slices.Sort(got[path])
	}
	if !maps.EqualFunc(got, want, slices.Equal) {
		t.Errorf("handlers for %v, described %v", got, want)
	}
}

// Each method of each path answers as described, and those that are not
// described are refused.
func TestOpenAPIAnswers(t *testing.T) {
	system.MostlyWaits(t)
	doc := parsed(t)
	methods := described(doc)
	tried := map[string]bool{}
	for _, op := range operations {
		for _, method := range everyMethod {
			for i, try := range op.tries {
				own := slices.Contains(strings.Fields(op.methods), method)
				if !own && (slices.Contains(methods[op.path], method) ||
					op.path == digestPath && slices.Contains(methods["/v1/cache/{cache}/{key}"], method)) {
					continue // another operation of the path
				}
				if !own && i >= system.Count(1, len(op.tries)) {
					continue
				}
				ctx, cancel := context.WithCancel(t.Context())
				w := httptest.NewRecorder()
				r := httptest.NewRequest(method, try.target, strings.NewReader(try.body)).WithContext(ctx)
				if op.kind == ndjson {
					cancel() // it would go on
				}
				cfg := Config{Node: fullNode(), Caches: fullCaches(t), Steps: &fakeSteps{}, Flows: fakeFlows{}}
				cfg.Messages = fakeMessages(1)
				newAPI(cfg, nil).ServeHTTP(w, r)
				cancel()
				name := method + " " + try.target
				if !own {
					if w.Code != http.StatusMethodNotAllowed {
						t.Errorf("%s: %d, and it is not described", name, w.Code)
					}
					continue
				}
				tried[method+" "+op.path] = true
				if w.Code != try.want {
					t.Errorf("%s: %d, want %d: %s", name, w.Code, try.want, w.Body)
				}
				methods := doc["paths"].(object)[op.path].(object)
				responses := methods[strings.ToLower(method)].(object)["responses"].(object)
				answer, ok := responses[fmt.Sprint(w.Code)].(object)
				if !ok {
					answer = responses["default"].(object)
				}
				if method == http.MethodHead {
					continue
				}
				kind := w.Header().Get("Content-Type")
				content, ok := answer["content"].(object)[kind].(object)
				if !ok {
					t.Errorf("%s: %d answers with %s, which is not described: %v", name, w.Code, kind,
						answer["content"])
					continue
				}
				if strings.HasPrefix(kind, "text/") {
					continue
				}
				for line := range strings.Lines(w.Body.String()) { // one, but of a stream
					if kind != ndjson {
						line = w.Body.String()
					}
					var v any
					if err := json.Unmarshal([]byte(line), &v); err != nil {
						t.Errorf("%s: %v in %s", name, err, line)
						break
					}
					for _, fault := range check(doc, content["schema"].(object), v, "") {
						t.Errorf("%s: %s", name, fault)
					}
					if kind != ndjson {
						break
					}
				}
			}
		}
	}
	for path, list := range methods {
		for _, method := range list {
			if !tried[method+" "+path] {
				t.Errorf("%s %s was not tried", method, path)
			}
		}
	}
}

// fullNode tells everything that a node can tell.
func fullNode() *fakeNode {
	n := newFakeNode()
	yes := true
	n.status.Instance.PID = 1
	n.status.Instance.Version = "v"
	n.status.Instance.MaintenanceUntil = &n.status.Instance.Since
	n.status.Peers[0].State, n.status.Peers[0].Candidate = admin.StateSlave, &yes
	n.status.Workload = &admin.Workload{Command: []string{"./orders"}, State: "running", PID: 2}
	n.status.Packets = &admin.Packets{Sent: 1, Dropped: map[string]uint64{"own": 1}}
	n.status.Alarms = []string{"no key"}
	n.status.Cache.Copy = &admin.CacheCopy{Of: "b", Connected: true}
	return n
}

// fullCaches keeps a message and another entry.
func fullCaches(t *testing.T) *fakeCaches {
	c := newFakeCaches()
	c.stats.Copy = &admin.CacheCopy{Of: "b"}
	c.stats.Slaves = []admin.CacheSlave{{Name: "b"}}
	c.stats.Counters = map[string]uint64{"puts": 1}
	c.put("KEY", message(t, mirror.Message{
		ID:       "KEY",
		Workflow: "w",
		State:    mirror.InFlight,
		Attempts: 1,
		Payload:  []byte("p"),
		Started:  1,
		Updated:  2,
	}), true)
	c.put("\xff", "bytes", false)
	c.orphans = []fakeOrphan{{key: "KEY", value: "old", epoch: 2}}
	return c
}

// check holds a value against a schema, as far as the document uses schemas.
func check(doc, schema object, v any, at string) (faults []string) {
	bad := func(format string, args ...any) { faults = append(faults, at+": "+fmt.Sprintf(format, args...)) }
	if ref, ok := schema["$ref"].(string); ok {
		name := strings.TrimPrefix(ref, "#/components/schemas/")
		target, ok := doc["components"].(object)["schemas"].(object)[name].(object)
		if !ok {
			bad("no schema %s", name)
			return faults
		}
		return check(doc, target, v, at)
	}
	if v == nil {
		if schema["nullable"] != true {
			bad("is null")
		}
		return faults
	}
	for _, each := range list(schema["allOf"]) {
		faults = append(faults, check(doc, each.(object), v, at)...)
	}
	if words := list(schema["enum"]); words != nil && !slices.Contains(words, v) {
		bad("%v is none of %v", v, words)
	}
	switch kind := schema["type"]; kind {
	case nil:
	case "object":
		m, ok := v.(object)
		if !ok {
			bad("is no object")
			return faults
		}
		for _, name := range list(schema["required"]) {
			if _, ok := m[name.(string)]; !ok {
				bad("%s is missing", name)
			}
		}
		properties, _ := schema["properties"].(object)
		others, open := schema["additionalProperties"].(object)
		for name, value := range m {
			p, ok := properties[name].(object)
			switch {
			case ok:
				faults = append(faults, check(doc, p, value, at+"."+name)...)
			case open:
				faults = append(faults, check(doc, others, value, at+"."+name)...)
			case properties != nil:
				bad("%s is not described", name)
			}
		}
	case "array":
		items, ok := v.([]any)
		if !ok {
			bad("is no array")
		}
		for i, item := range items {
			faults = append(faults, check(doc, schema["items"].(object), item, fmt.Sprintf("%s[%d]", at, i))...)
		}
	case "string":
		s, ok := v.(string)
		if !ok {
			bad("is no string")
		}
		if _, err := time.Parse("2006-01-02T15:04:05.000Z07:00", s); schema["format"] == "date-time" && err != nil {
			bad("%q is no time", s)
		}
	case "integer":
		if n, ok := v.(float64); !ok || n != float64(int64(n)) {
			bad("is no whole number")
		}
	case "number":
		if _, ok := v.(float64); !ok {
			bad("is no number")
		}
	case "boolean":
		if _, ok := v.(bool); !ok {
			bad("is no boolean")
		}
	default:
		bad("schema of type %v", kind)
	}
	return faults
}

func list(v any) []any {
	l, _ := v.([]any)
	return l
}

// What check finds.
func TestCheck(t *testing.T) {
	doc := parsed(t)
	status := object{"$ref": "#/components/schemas/Status"}
	good := ask(newFakeNode(), "GET", "/v1/status", "").Body.String()
	for _, tt := range []struct{ from, to, want string }{
		{"", "", ""},
		{`"schema":1`, `"schema":"1"`, ".schema: is no whole number"},
		{`"cluster":"default",`, ``, "cluster is missing"},
		{`"role":"master"`, `"role":"king"`, ".instance.role: king is none of"},
		{`"epoch":3,"since"`, `"epoch":3.5,"since"`, ".instance.epoch: is no whole number"},
		{`"peers":[{`, `"peers":[{"odd":1,`, ".peers[0]: odd is not described"},
		{`"authenticated":false`, `"authenticated":null`, ".settings.authenticated: is null"},
		{`2026-11-21T`, `2026-11-21 `, "is no time"},
	} {
		text := strings.Replace(good, tt.from, tt.to, 1)
		if tt.from != "" && text == good {
			t.Fatalf("%q is not in the status", tt.from)
		}
		var v any
		if err := json.Unmarshal([]byte(text), &v); err != nil {
			t.Fatal(err)
		}
		got := strings.Join(check(doc, status, v, ""), "\n")
		if tt.want == "" && got != "" || !strings.Contains(got, tt.want) {
			t.Errorf("%s → %s: got %q, want %q", tt.from, tt.to, got, tt.want)
		}
	}
}

// describeProblems returns the description of Status.Problems in openapi.json.
func describeProblems() string {
	text := "What is wrong now. More codes may be added.\n"
	for _, p := range admin.ProblemTable() {
		text += fmt.Sprintf("\n- `%s`: %s %s", p.Code, p.Meaning, p.Remedy)
	}
	return text
}

// asset describes a file that the dashboard's page loads.
func asset(path, summary string) operation {
	return operation{
		path: path, methods: reads, summary: summary,
		answers: map[int]any{200: metricsText{}}, kind: dashboardTypes[path], tries: []try{{path, "", 200}},
	}
}
