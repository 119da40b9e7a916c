package admin

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"unicode"
	"unicode/utf8"
)

// CacheEntry describes an entry without its value.
type CacheEntry struct {
	Key string `json:"key"`
	// KeyEncoding is "base64" if the key is not UTF-8.
	KeyEncoding string `json:"keyEncoding,omitempty"`
	// Seq is the number of the log record that wrote the entry.
	Seq   uint64 `json:"seq"`
	Size  int    `json:"size"`
	AgeMs int64  `json:"ageMs"`
	// InFlight reports that the entry belongs to unfinished work. Such an entry is not evicted and does not expire.
	InFlight bool `json:"inFlight"`
	// State is "in-flight", "done" or "failed". It is empty if the entry does not track a message and is not
	// in flight.
	State string `json:"state"`
	// Cancelled reports that the state is "failed" because the message or run was cancelled.
	Cancelled bool `json:"cancelled,omitempty"`
	// Delivered reports whether the program passes the message to Deliver, so that its completed effects are skipped.
	Delivered bool `json:"delivered,omitempty"`
	// The fields from Workflow to Instance are set only for entries that track the processing of a message.
	Workflow string `json:"workflow,omitempty"`
	Step     string `json:"step,omitempty"`
	Attempts uint32 `json:"attempts,omitempty"`
	// Started is the start time of the last attempt to process the message. It comes from the clock of the
	// instance that made the attempt.
	Started *Time `json:"started,omitempty"`
	// Open contains the steps that have begun and, as far as is known, have not ended.
	Open []OpenStep `json:"open,omitempty"`
	// Published lists the producer steps that have certainly published the message, in any attempt. Doubt
	// lists those that may have published it: they failed, or their outcome is unknown. It also lists the steps that
	// an adapter of Interlok will repeat.
	Published []string `json:"published,omitempty"`
	Doubt     []string `json:"doubt,omitempty"`
	// PublishedIDs and DoubtIDs have, for each name in those lists that several effects of a message in flight share,
	// the ids of up to four such effects.
	PublishedIDs map[string][]string `json:"publishedIds,omitempty"`
	DoubtIDs     map[string][]string `json:"doubtIds,omitempty"`
	// Digests lists the [Step].Digest of each publish that has completed. They stay when the message is done.
	Digests []string `json:"digests,omitempty"`
	// Parcels lists the ids under which the message's producers have begun to publish, where those differ from the
	// message's id. PartOf is set in the entry for such an id, and is the id of the message.
	Parcels []string `json:"parcels,omitempty"`
	PartOf  string   `json:"partOf,omitempty"`
	// Instance is the name of the instance that last tried to process the message.
	Instance string `json:"instance,omitempty"`
	// Todo is the recommended action for a message in flight, such as [TodoWait]. Only the master sets it.
	Todo string `json:"todo,omitempty"`
	// Orphan is set if a former master wrote this entry but did not replicate it. It is also set on an entry
	// in flight whose key has such an unreplicated write: two masters may then have processed the message.
	Orphan *Orphan `json:"orphan,omitempty"`

	// The remaining fields are not sent. Advise and DoubtBefore derive Todo from them.

	// Unsettled reports that a publish has failed or not ended, or that the message is that of an Interlok adapter.
	Unsettled bool `json:"-"`
	// IsRun reports that the entry is the run of a durable workflow.
	IsRun bool `json:"-"`
	// NeedsRetry reports that the entry is a run that was given up, or a delivery that is set aside.
	NeedsRetry bool `json:"-"`
	// Epoch is the epoch in which the last attempt began.
	Epoch uint64 `json:"-"`
}

// Values of [CacheEntry].Todo, the recommended action for a message in flight.
const (
	// TodoWait means that no action is needed, because the master is processing the message.
	TodoWait = "wait"
	// TodoRepeat means to process the message again. No step that publishes it has begun.
	TodoRepeat = "repeat"
	// TodoCheck means that a step that publishes the message may have begun. Process the message again unless the
	// receiver already has one with this id.
	TodoCheck = "check"
	// TodoFinish means that the message is published. Do only the steps that come after publishing.
	TodoFinish = "finish"
	// TodoLook means that the entry is not a message. Ask whoever wrote it.
	TodoLook = "look"
	// TodoRetry means that the entry is a run or a delivery that was given up. Retry or cancel it.
	TodoRetry = "retry"
)

// Advise sets e.Todo, the recommended action for a message in flight. The argument says whether the master is
// processing the message right now.
func (e *CacheEntry) Advise(runs bool) {
	if !e.InFlight {
		return
	}

	switch {
	case e.NeedsRetry:
		e.Todo = TodoRetry
	case runs, e.IsRun:
		e.Todo = TodoWait
	case e.Delivered: // the next delivery skips the completed effects
		e.Todo = TodoRepeat
	case e.Orphan != nil:
		e.Todo = TodoCheck
	case e.Attempts == 0:
		e.Todo = TodoLook
	// A message that has published under other ids than its own may have had more to publish.
	case e.Unsettled, len(e.Published) > 0 && len(e.Parcels) > 0:
		e.Todo = TodoCheck
	case len(e.Published) > 0:
		e.Todo = TodoFinish
	default:
		e.Todo = TodoRepeat
	}
}

// DoubtBefore turns [TodoRepeat] into [TodoCheck] if the last attempt began before the epoch. A master calls it if its
// copy may lack the previous master's records of publishes that had begun, and passes the epoch in which it took over.
func (e *CacheEntry) DoubtBefore(epoch uint64) {
	if e.Todo == TodoRepeat && !e.Delivered && e.Epoch < epoch {
		e.Todo = TodoCheck
	}
}

// OpenStep is a step that has begun and not ended.
type OpenStep struct {
	Step string `json:"step"`
	// Kind is the kind of the step, such as "producer".
	Kind string `json:"kind"`
	// Attempt is the number of the attempt in which the step began, counted from 1.
	Attempt uint32 `json:"attempt"`
}

// Orphan describes an entry that a deposed master wrote but did not replicate to its successor. Epoch and Seq
// are the entry's position in the log of the deposed master.
type Orphan struct {
	Epoch uint64 `json:"epoch"`
	Seq   uint64 `json:"seq"`
	// Master is the id of the deposed master. Name is its name, if it is known.
	Master string `json:"master"`
	Name   string `json:"name,omitempty"`
}

// RawKey returns the key as it is in the cache, without encoding.
func (e CacheEntry) RawKey() (string, error) { return DecodeKey(e.Key, e.KeyEncoding) }

// CachePage is one page of the entries of a cache.
type CachePage struct {
	Cache string `json:"cache"`
	// Total, InFlight and Orphans count entries in the whole cache, not only on this page. Orphans are
	// unreplicated writes of former masters, and are not included in Total.
	Total    int    `json:"total"`
	InFlight int    `json:"inFlight"`
	Orphans  int    `json:"orphans"`
	Seq      uint64 `json:"seq"`
	// Copy says how complete the copy of this slave is. It is nil on the master.
	Copy *CacheCopy `json:"copy"`
	// Lost is set if this master may be missing entries that the previous master had. It explains why. In
	// that case more messages may be in flight than are listed.
	Lost    string       `json:"lost,omitempty"`
	Entries []CacheEntry `json:"entries"`
	// Next is the key of the last entry on this page. The request for the next page sends it as the parameter
	// "after". It is empty on the last page.
	Next         string `json:"next"`
	NextEncoding string `json:"nextEncoding,omitempty"`
	// Order is a token for continuing an unsorted listing: pass it as [CacheQuery].Order to get the next
	// page. It is empty if the entries are sorted by key.
	Order string `json:"order,omitempty"`
	// Position is the position in the log from which a watch continues this listing without a gap. If the listing has
	// several pages, use the position of the first.
	Position string `json:"position,omitempty"`
}

// CacheItem is an entry with its value.
type CacheItem struct {
	Cache string `json:"cache"`
	CacheEntry
	Value string `json:"value"`
	// Encoding is "base64" if the value is not printable text.
	Encoding string `json:"encoding,omitempty"`
	// Message is the value decoded as a message's processing state, or nil if the value is anything else.
	Message *CacheMessage `json:"message,omitempty"`
	// Copy says how complete the copy of this slave is. It is nil on the master.
	Copy *CacheCopy `json:"copy"`
}

// CacheMessage is the state of a message in a form for people and scripts.
type CacheMessage struct {
	ID       string `json:"id"`
	Workflow string `json:"workflow"`
	Step     string `json:"step"`
	State    string `json:"state"`
	Attempts uint32 `json:"attempts"`
	// Started and Updated are nil if the writer did not set them.
	Started         *Time  `json:"started"`
	Updated         *Time  `json:"updated"`
	Error           string `json:"error"`
	Payload         string `json:"payload,omitempty"`
	PayloadEncoding string `json:"payloadEncoding,omitempty"`
}

// RawValue returns the value as it is in the cache, without encoding.
func (i CacheItem) RawValue() ([]byte, error) {
	v, err := DecodeKey(i.Value, i.Encoding)
	return []byte(v), err
}

// Values of [CacheChange].Op, which is what happened to an entry. More may be added.
const (
	OpPut    = "put"
	OpUpdate = "update"
	OpRemove = "remove"
	OpEvict  = "evict"
	OpExpire = "expire"
	OpOrphan = "orphan" // the cache has kept an entry that a deposed master wrote but did not replicate
	OpCut    = "cut"    // the stream ends, because the reader was too slow or the instance is stopping
)

// CacheChange describes one record of the cache's log, which changed one entry.
type CacheChange struct {
	// Time is when this instance sent the change.
	Time  Time   `json:"time"`
	Cache string `json:"cache"`
	Seq   uint64 `json:"seq"`
	Op    string `json:"op"`
	Key   string `json:"key"`
	// KeyEncoding is "base64" if Key is in base64. The fields from Size to Step have the same meaning as in
	// [CacheEntry].
	KeyEncoding string `json:"keyEncoding,omitempty"`
	Size        int    `json:"size"`
	InFlight    bool   `json:"inFlight"`
	State       string `json:"state"`
	Workflow    string `json:"workflow,omitempty"`
	Step        string `json:"step,omitempty"`
	// Error is the beginning of the error with which the message or its step has last failed.
	Error string `json:"error,omitempty"`
	// Detail is an explanation for people.
	Detail string `json:"detail,omitempty"`
}

// InBase64 is the name of the encoding of keys and values that are not text.
const InBase64 = "base64"

// EncodeKey returns the key itself if it is UTF-8, and otherwise its base64 encoding.
func EncodeKey(key string) (text, encoding string) {
	if utf8.ValidString(key) {
		return key, ""
	}
	return base64.StdEncoding.EncodeToString([]byte(key)), InBase64
}

// EncodeValue returns the value itself if it is UTF-8 with only printable characters and white space, and
// otherwise its base64 encoding.
func EncodeValue(v []byte) (text, encoding string) {
	unprintable := func(r rune) bool {
		isWhiteSpace := r == '\n' || r == '\r' || r == '\t'
		return !unicode.IsPrint(r) && !isWhiteSpace
	}
	if utf8.Valid(v) && !bytes.ContainsFunc(v, unprintable) {
		return string(v), ""
	}
	return base64.StdEncoding.EncodeToString(v), InBase64
}

// DecodeKey returns the raw bytes of a key or a value, whose encoding is "base64" or empty.
func DecodeKey(text, encoding string) (string, error) {
	switch encoding {
	case "":
		return text, nil
	case InBase64:
		b, err := base64.StdEncoding.DecodeString(text)
		if err != nil {
			return "", Usage(fmt.Sprintf("%.64q is no base64: %v", text, err), "")
		}
		return string(b), nil
	}
	return "", Usage(fmt.Sprintf("the encoding %q is not known", encoding), "leave it out, or write base64")
}
