package messages

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/cache/cachetypes"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
)

// callFunc is the type of Forwarder.Call.
type callFunc = func(ctx context.Context, request []byte) ([]byte, error)

// onSlave returns the forwarder of the slave, which sends its calls to call.
func (m *master) onSlave(call callFunc) Forwarder {
	m.cfg.Instance = "a"
	m.slave.cfg.Status = func() admin.Status {
		return admin.Status{
			Instance: admin.Instance{Name: "b", ID: "2"},
			Master:   &admin.Master{Name: "a", ID: "1", Address: "192.0.2.7"},
		}
	}
	return Forwarder{API: m.slave, Call: call}
}

// serve answers a call as the master does.
func (m *master) serve(ctx context.Context, request []byte) ([]byte, error) {
	answer, _ := Forwarder{API: m.API}.Serve(ctx, request)
	return answer, nil
}

func TestSlaveForwardsChanges(t *testing.T) {
	m := newMaster(t)
	slave := m.onSlave(m.serve)
	of := admin.MessageRef{ID: "o-17"}
	m.start("w", of.ID)

	got, err := slave.Cancel(t.Context(), of)
	if err != nil || got.State != admin.MessageCancelled || got.ChangedBy != "a" {
		t.Errorf("Cancel = %+v, %v, want a run that a has cancelled", got, err)
	}

	got, err = slave.Retry(t.Context(), of)
	if err != nil || got.State != admin.MessageRunning || got.ChangedBy != "a" {
		t.Errorf("Retry = %+v, %v, want a run that a has resumed", got, err)
	}

	if _, by, err := slave.AcknowledgeMessages(t.Context(), []string{got.Key}); err != nil || by != "a" {
		t.Errorf("AcknowledgeMessages = %q, %v, want the master a", by, err)
	}

	_, err = slave.Cancel(t.Context(), admin.MessageRef{ID: "o-17", Workflow: "other"})
	m.refuses(err, admin.KindUnknown, `in the workflow "other"`)
}

func TestForwardedChangeKeepsItsArguments(t *testing.T) {
	want := admin.MessageRef{ID: "o-\xff", Workflow: "w", Once: true, Corrected: true, Now: true, More: true}
	encoded, _ := json.Marshal(changeOf(opRetry, want))

	var c forwardedChange
	if err := json.Unmarshal(encoded, &c); err != nil || c.ref() != want {
		t.Errorf("the master reads %+v, %v, want %+v", c.ref(), err, want)
	}
}

// A second cancel would cut off the compensations of a run.
func TestOnlyTheProbeIsRepeated(t *testing.T) {
	m := newMaster(t)
	m.start("w", "o-17")

	var probes, cancels int
	slave := m.onSlave(func(ctx context.Context, request []byte) ([]byte, error) {
		if strings.Contains(string(request), opCancel) {
			cancels++
			return nil, io.EOF
		}
		if probes++; probes == 1 {
			return nil, io.EOF
		}
		return m.serve(ctx, request)
	})

	_, err := slave.Cancel(t.Context(), admin.MessageRef{ID: "o-17"})
	m.refuses(err, admin.KindTimeout, "may have made the change")
	if probes != 2 || cancels != 1 {
		t.Errorf("the slave has sent %d probes and %d cancels, want 2 and 1", probes, cancels)
	}
}

func TestMasterThatAcceptsNoChangesIsNamed(t *testing.T) {
	m := newMaster(t)
	refuse := func(context.Context, []byte) ([]byte, error) { return nil, cachetypes.ErrNoCalls }

	_, err := m.onSlave(refuse).Cancel(t.Context(), admin.MessageRef{ID: "o-17"})
	m.refuses(err, admin.KindNotMaster, "master is a on 192.0.2.7: run it there")

	const hint = "has a key"
	if e, _ := errors.AsType[*admin.Error](err); !strings.Contains(e.Mend, hint) {
		t.Errorf("the hint is %q, want one with %q", e.Mend, hint)
	}
}

// A script on every machine cancels the same id. The master's own cancel may come first or last.
func TestCancelOnEveryMachineKeepsTheCompensations(t *testing.T) {
	for _, id := range []string{childID, "top"} {
		t.Run(id, func(t *testing.T) {
			m := newMaster(t)
			slave := m.onSlave(m.serve)
			saga := flowapi.Policy{RaiseCancelled: true}
			m.play(m.family(), flowapi.Report{Op: flowapi.OpBegin, Step: "book#1", Policy: saga},
				flowapi.Report{Op: flowapi.OpComplete, Step: "book#1", Policy: saga})

			_, err := slave.Cancel(t.Context(), admin.MessageRef{ID: id})
			m.refuses(err, admin.KindNotMaster, "compensations")
			_, err = m.Cancel(t.Context(), admin.MessageRef{ID: id})
			m.must(err)
			_, err = slave.Cancel(t.Context(), admin.MessageRef{ID: id})
			m.refuses(err, admin.KindNotMaster, "compensations")

			// The dashboard's cancel is safe to repeat, so a slave passes it on.
			_, err = slave.Cancel(t.Context(), admin.MessageRef{ID: childID, Once: true})
			m.must(err)
			if got := m.show(childID, true).State; got != admin.MessageRunning {
				t.Errorf("the run with compensations has the state %s, want running", got)
			}
		})
	}
}
