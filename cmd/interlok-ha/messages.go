package main

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/interlok-ha/interlok-ha/admin"
)

func (a *app) messagesVerb() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "messages",
		Short: "List, show, retry or cancel messages and runs of workflows",
		Long: `Find out what has happened to the run of a workflow, or to a message that hooks
report. A slave answers from its own copy. Only the master retries and cancels.`,
	}
	cmd.AddCommand(a.messagesLsVerb(), a.messagesShowVerb(), a.messagesRetryVerb(), a.messagesCancelVerb())
	return cmd
}

func (a *app) messagesLsVerb() *cobra.Command {
	var q admin.MessageQuery
	var older, newer time.Duration
	var all bool
	states := strings.Join(admin.MessageStates(), ", ")
	cmd := a.instanceCommand(&cobra.Command{
		Use:   "ls [--state STATE] [--workflow NAME] [--search TEXT]",
		Short: "List messages, the one that was changed last first",
		Long: `List messages, the one that was changed last first. AGE is the time since that
change. A run that is running or given-up is in-flight too. On the master, TO DO
marks the messages in flight that nobody works on.`,
		Example: `  interlok-ha messages ls --state in-flight --older-than 5m
  interlok-ha messages ls --search 'card declined' --newer-than 1h`,
	}, func(cmd *cobra.Command, c *admin.Client) error {
		switch {
		case q.State != "" && !slices.Contains(admin.MessageStates(), q.State):
			return usageError(fmt.Sprintf("--state %q is not known", q.State), "write one of "+states)
		case all && cmd.Flags().Changed("limit"):
			return usageError("--limit and --all exclude each other", "")
		case q.Limit < 1:
			return usageError("--limit must be above zero", "for all messages write --all")
		case older < 0 || newer <= 0 && cmd.Flags().Changed("newer-than"):
			return usageError("--older-than cannot be negative, and --newer-than must be above zero", "")
		case all:
			q.Limit = math.MaxInt
		}
		if q.OlderMs = older.Milliseconds(); newer > 0 {
			q.NewerMs = max(1, newer.Milliseconds())
		}
		p, err := c.Messages(cmd.Context(), q)
		if err != nil {
			return err
		}
		if err := a.print(p, func(out *screen) { out.messages(p.Messages) }); err != nil {
			return err
		}
		if len(p.Messages) < p.Matches {
			a.note(fmt.Sprintf("the newest %d of %d are shown; --all shows all", len(p.Messages), p.Matches))
		}
		a.noteSource(p.MessageSource)
		return nil
	})
	f := cmd.Flags()
	f.StringVar(&q.State, "state", "", "only messages in `STATE`: "+states)
	f.StringVar(&q.Workflow, "workflow", "", "only messages of the workflow `NAME`")
	f.StringVar(&q.Search, "search", "", "only messages with `TEXT` in their id, workflow, step or error")
	f.DurationVar(&older, "older-than", 0, "only messages that were not changed for `TIME`, such as 5m")
	f.DurationVar(&newer, "newer-than", 0, "only messages that were changed in the last `TIME`")
	f.IntVar(&q.Limit, "limit", 100, "list at most `N` messages")
	f.BoolVar(&all, "all", false, "list all messages")
	completeFlag(cmd, "state", func(*cobra.Command) []string { return admin.MessageStates() })
	return cmd
}

// noteSource prints which copy has answered, and what it may lack.
func (a *app) noteSource(s admin.MessageSource) { a.note(cmp.Or(s.Warning, copyText(s.Copy))) }

// messages prints a table of messages.
func (out *screen) messages(list []admin.Message) {
	rows := [][]string{{"ID", "STATE", "WORKFLOW", "STEP", ">AGE", "TO DO"}}
	for _, m := range list {
		todo := cmp.Or(todoTexts[m.Todo], m.Todo)
		if m.Todo == admin.TodoWait {
			todo = ""
		}
		rows = append(rows, []string{
			keyText(m.ID, m.IDEncoding), out.byState(m.State, m.State), m.Workflow, m.Step, ageText(m.AgeMs), todo,
		})
	}
	out.table(rows)
}

// messageCommand sets up cmd as a subcommand whose argument is the id of a message.
func (a *app) messageCommand(
	cmd *cobra.Command, run func(context.Context, *admin.Client, admin.MessageRef) error,
) *cobra.Command {
	var workflow string
	cmd.Args = cobra.ExactArgs(1)
	cmd.Flags().StringVar(&workflow, "workflow", "", "`NAME` of the workflow, if several have a message with this id")
	return a.instanceCommand(cmd, func(cmd *cobra.Command, c *admin.Client) error {
		return run(cmd.Context(), c, admin.MessageRef{ID: cmd.Flags().Arg(0), Workflow: workflow})
	})
}

func (a *app) messagesRetryVerb() *cobra.Command {
	return a.changeCommand(&cobra.Command{
		Use:   "retry ID [--workflow NAME]",
		Short: "Resume a run that did not succeed (on the master only)",
		Long: `Resume a run that has failed, was given up or was cancelled. Its completed steps
do not run again, and the others keep their keys. A permanent error stays if a
later step may have taken effect. A message that hooks report cannot be retried
from here: deliver it to the service again.`,
	}, (*admin.Client).RetryMessage, func(admin.Message) string { return "goes on" })
}

func (a *app) messagesCancelVerb() *cobra.Command {
	return a.changeCommand(&cobra.Command{
		Use:   "cancel ID [--workflow NAME]",
		Short: "End a message that is in flight (on the master only)",
		Long: `End a run that is running, sleeping or given up. No further step begins, and
nothing is undone. A step in progress may take effect: in Go its context ends,
and in Python it is cancelled if it is async, and otherwise runs to its end.
A workflow that receives its cancel runs its compensations first, unless it is
cancelled a second time.

A message that hooks report can be cancelled only while nobody works on it. The
next master then does not find it in flight.`,
	}, (*admin.Client).CancelMessage, cancelOutcome)
}

// cancelOutcome says what a cancel has done to a message.
func cancelOutcome(m admin.Message) string {
	if m.Run && m.InFlight {
		return "is being cancelled, and ends after its compensations; a second cancel cuts them off"
	}
	return "is cancelled"
}

// messageChange is a method of the client that changes a message.
type messageChange func(*admin.Client, context.Context, admin.MessageRef, time.Duration) (admin.Message, error)

func (a *app) changeCommand(
	cmd *cobra.Command, change messageChange, outcome func(admin.Message) string,
) *cobra.Command {
	var timeout time.Duration
	timeoutFlag(cmd, &timeout, "`TIME` to wait for a master and for the commit (default: 10s)")
	return a.messageCommand(cmd, func(ctx context.Context, c *admin.Client, of admin.MessageRef) error {
		m, err := change(c, ctx, of, timeout)
		if err != nil {
			return err
		}
		return a.print(m, func(out *screen) { out.wrapped("", keyText(m.ID, m.IDEncoding)+" "+outcome(m)) })
	})
}
