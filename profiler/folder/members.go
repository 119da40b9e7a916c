package folder

import (
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"
)

// members has the calls of Consume that run in this program. Several can share a folder or a workflow.
var members struct {
	sync.Mutex // guards all, and the changing fields of each member
	all        []*member
}

// workflowID identifies a workflow, for which a program can have several steps.
type workflowID struct{ cluster, name string }

// member is what the other calls of Consume can see of one call.
type member struct {
	dir, pattern string
	workflow     workflowID
	joined       time.Time

	// otherPatterns has the other patterns of the calls that have run beside this one on its folder. A pattern stays
	// when its call ends, because its files are still meant for another handler.
	otherPatterns map[string]bool
	// lacking has the ids of the workflow's due files that this member's folder lacks.
	lacking map[string]bool
	// isDeposed says that the member's instance does not answer as master, so the member has no say about due files.
	isDeposed bool
}

// join registers a call of Consume, which has to call leave when it ends.
func join(o Options, workflow workflowID) *member {
	m := &member{
		dir:           o.Dir,
		pattern:       o.Pattern,
		workflow:      workflow,
		joined:        time.Now(),
		otherPatterns: map[string]bool{},
	}

	members.Lock()
	defer members.Unlock()
	for _, other := range members.all {
		if other.dir == m.dir && other.pattern != m.pattern {
			other.otherPatterns[m.pattern] = true
			m.otherPatterns[other.pattern] = true
		}
	}
	members.all = append(members.all, m)
	return m
}

func (m *member) leave() {
	members.Lock()
	defer members.Unlock()
	members.all = slices.DeleteFunc(members.all, func(other *member) bool { return other == m })
}

// patterns returns the member's pattern, and those of the calls that have run beside it on its folder.
func (m *member) patterns() []string {
	members.Lock()
	defer members.Unlock()
	return slices.AppendSeq([]string{m.pattern}, maps.Keys(m.otherPatterns))
}

// setLacking records the due files that the member's folder lacks.
func (m *member) setLacking(ids map[string]bool) {
	members.Lock()
	defer members.Unlock()
	m.lacking = ids
	m.isDeposed = false
}

// setDeposed records that the member cannot list the due files.
func (m *member) setDeposed() {
	members.Lock()
	defer members.Unlock()
	m.isDeposed = true
}

// checkMissing returns an error if all folders of the member's workflow lack a due file.
func (m *member) checkMissing() error {
	members.Lock()
	defer members.Unlock()

	for _, id := range slices.Sorted(maps.Keys(m.lacking)) {
		mayHaveIt := func(other *member) bool {
			return other.workflow == m.workflow && !other.isDeposed && !other.lacking[id]
		}
		if !slices.ContainsFunc(members.all, mayHaveIt) {
			return fmt.Errorf("the file %s is in flight, but not in this machine's folder; all masters need the "+
				"same folder; put the file into %s/%s, or cancel its message", id, workFolder, hashInID(id))
		}
	}
	return nil
}
