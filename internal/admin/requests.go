package admin

import "time"

// This file has what the client and the server have to agree on: limits, paths, and the bodies of requests.

// Limits of the server that its clients keep.
const (
	IdleTimeout = 10 * time.Second // longest pause between two requests on a connection
	MaxPage     = 10_000           // greatest number of entries on a page
	MaxMessages = 1000             // greatest number of messages on a page
)

// AcknowledgeMessagesPath is a route of its own, so that a request that lacks its ids cannot clear everything.
const AcknowledgeMessagesPath = "/v1/acknowledge/messages"

// AcknowledgeBody names the messages that an operator acknowledges.
type AcknowledgeBody struct {
	IDs []string `json:"ids"`
}

// Bodies of the requests that change something, such as a switchover, and of their answers.
type (
	// SwitchoverBody asks for a switchover.
	SwitchoverBody struct {
		// To names the next master. If it is nil, the best successor is chosen. An empty string is rejected,
		// because it may come from an unset variable in a script.
		To        *string `json:"to,omitempty"`
		TimeoutMs int64   `json:"timeoutMs,omitempty"`
	}
	// SwitchoverAnswer names the new master.
	SwitchoverAnswer struct {
		Master string `json:"master"`
	}
	// ForceBody asks for a drain.
	ForceBody struct {
		Force bool `json:"force,omitempty"`
	}
	// PromoteBody asks the instance to claim mastership.
	PromoteBody struct {
		Force bool `json:"force,omitempty"`
		// Yes mirrors the flag of `promote --yes`. The API accepts this field but ignores it.
		Yes bool `json:"yes,omitempty"`
	}
	// MaintenanceBody begins or ends a maintenance.
	MaintenanceBody struct {
		On  bool   `json:"on"`
		For string `json:"for,omitempty"`
	}
	// ForgetBody names the voter to remove.
	ForgetBody struct {
		Name string `json:"name"`
	}
)

// Written is the response body for a request that writes or removes one cache entry.
type Written struct {
	Cache       string `json:"cache"`
	Key         string `json:"key"`
	KeyEncoding string `json:"keyEncoding,omitempty"`
}

// Imported is the response body for a cache import.
type Imported struct {
	Written int `json:"written"`
}

// CancelHandoverPath is the route that calls off a handover.
const CancelHandoverPath = "/v1/switchover/cancel"

// The instance answers a switchover, and the drain of a master, only when the service works on the successor. The query
// parameter serviceWaitMs limits that wait, so that a caller with a deadline receives the reason for a failure. With 0
// the instance does not wait.

// LongestServiceWait applies if the caller has no deadline. It is longer than any wait that the instance permits.
const LongestServiceWait = 24 * time.Hour

// ConfirmBody names the instance whose machine an operator has switched off.
type ConfirmBody struct {
	Name string `json:"name"`
}

// The routes of workflows. docs/reference/workflows.md describes them.
const (
	FlowPrefix = "/v1/flow/"
	FlowStart  = FlowPrefix + "start"
	FlowSend   = FlowPrefix + "send"
	FlowWait   = FlowPrefix + "wait"
	FlowWork   = FlowPrefix + "work"
	FlowReport = FlowPrefix + "report"
	FlowState  = FlowPrefix + "state"
	FlowList   = FlowPrefix + "list"
	FlowCancel = FlowPrefix + "cancel"
)

// RemoveMemberBody names the member to remove.
type RemoveMemberBody struct {
	Name string `json:"name"`
	// Yes confirms the removal of a running member that no spare can replace.
	Yes bool `json:"yes,omitempty"`
}

// These are the routes of messages. An id is not part of the path, because browsers and proxies remove ".." and "//"
// from paths.
const (
	MessagesPath   = "/v1/messages"
	MessagesAll    = MessagesPath + "/all"
	MessagesShow   = MessagesPath + "/show"
	MessagesRetry  = MessagesPath + "/retry"
	MessagesCancel = MessagesPath + "/cancel"
)

// MessageBody names a message in a request.
type MessageBody struct {
	ID         string `json:"id"`
	IDEncoding string `json:"idEncoding,omitempty"`
	Workflow   string `json:"workflow,omitempty"`
	TimeoutMs  int64  `json:"timeoutMs,omitempty"`
	Once       bool   `json:"once,omitempty"`
	Corrected  bool   `json:"corrected,omitempty"`
	Now        bool   `json:"now,omitempty"`
	More       bool   `json:"more,omitempty"`
}

// MessagesWorkflows is the route that lists the workflows.
const MessagesWorkflows = MessagesPath + "/workflows"
