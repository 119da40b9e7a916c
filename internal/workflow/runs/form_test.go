package runs

import (
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
)

func TestFormsStayBesideTheirValues(t *testing.T) {
	for form, want := range map[string]int{"": format, flowapi.FormTyped: format, flowapi.FormObjects: formatScopes} {
		a, b := pair(t, nil)
		w, call := flowapi.Workflow{Name: "w"}, flowapi.Call{Form: form}
		a.work(w)
		if err := a.Start(t.Context(), flowapi.Run{Workflow: "w", ID: "1", Form: form}); err != nil {
			t.Fatal(err)
		}
		task := <-a.tasks
		a.report(task, flowapi.Report{Op: flowapi.OpBegin, Step: "s#1"})
		a.report(task, flowapi.Report{Op: flowapi.OpComplete, Step: "s#1", Call: call})
		if rec, _ := a.store.load("flow/w/1"); rec.Format != want {
			t.Errorf("with the form %q the run has the format %d, want %d", form, rec.Format, want)
		}
		b.lead(2, a)
		b.work(w)
		task = <-b.tasks
		b.report(task, flowapi.Report{Op: flowapi.OpComplete, Call: call})
		end, err := b.Wait(t.Context(), named("1"))
		if task.Form != form || task.Steps["s#1"].Form != form || end.Form != form {
			t.Errorf("the form %q is lost in the task %+v or the outcome %+v: %v", form, task, end, err)
		}
	}
}
