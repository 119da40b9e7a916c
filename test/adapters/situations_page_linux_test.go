package adapters

import (
	"fmt"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/message/record"
	"github.com/interlok-ha/interlok-ha/test/manual"
)

// This file prints the table of situations as a page of the reference.

const situationsIntroduction = `# The six sources compared

A [test](../../test/adapters/situations_linux_test.go) checks each cell of this table. The test's handler charges an
order in one effect, and ships it in another. The handler answers an ordinary error with HTTP 502 or gRPC
''Internal'', and a permanent error with 404 or ''NotFound''.

The column "outcome" shows how often the order is charged and shipped, and the [stage](deliver.md#stages) in which the
message ends. The other columns list the answers that the caller or broker receives. The column "folder" lists the
folders to which the file moves. ''poison'' means that the message is copied to Watermill's ''PoisonTopic''. Each failed
message from a broker or folder is logged.

With Kafka and Watermill, ''status'' warns if a message has the id of a completed message, but different
content. Only the process that has handled the first message can compare the two, so there is no warning after a
switchover or a restart.`

func TestReferenceOfSituations(t *testing.T) {
	// The manual has one line for each paragraph, and a raw string cannot contain a backquote.
	toMarkdown := strings.NewReplacer("\n\n", "\n\n", "\n", " ", "''", "`")
	page := toMarkdown.Replace(situationsIntroduction) + "\n"

	headings := []string{"situation", "outcome"}
	for _, source := range columns {
		headings = append(headings, source.name)
	}
	page += manual.Header(headings...)

	for _, row := range situations {
		cells := []string{row.name, row.outcome.String()}
		for _, source := range columns {
			cells = append(cells, source.cell(row).String())
		}
		page += manual.Row(cells...)
	}

	manual.Generated(t, "docs/reference/sources.md", page)
}

func (c cell) String() string {
	var sentences []string
	if c.answers != nil {
		sentences = append(sentences, manual.Code(c.answers...))
	}
	if c.outcome != nil {
		sentences = append(sentences, "**"+c.outcome.String()+"**")
	}
	if c.hasAdvice {
		sentences = append(sentences, "[Advice](problems.md#advice) names the id.")
	}
	if c.note != "" {
		sentences = append(sentences, c.note)
	}

	if len(sentences) == 1 {
		return sentences[0]
	}
	for i, sentence := range sentences {
		sentences[i] = strings.TrimSuffix(sentence, ".") + "."
	}
	return strings.Join(sentences, " ")
}

func (o outcome) String() string {
	switch o {
	case outcome{stage: record.StageNew}:
		return "nothing"
	case shippedOnce:
		return "done once"
	case shippedTwice:
		return "both done"
	}

	text := amount(o.charges, "charge") + ", " + amount(o.shipments, "shipment")
	if o.repeats > 0 {
		text += ", " + amount(o.repeats, "repeat") + " with the same key"
	}
	return text + "; " + o.stage.String()
}

func amount(n int, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return fmt.Sprint(n, " ", noun)
}
