package main

import (
	"cmp"
	"context"

	"github.com/jackc/pgx/v5"

	"github.com/interlok-ha/interlok-ha/test/bench/table/internal/turn"
)

// The labels have an index, which costs each write and serves each search. The table timings has a histogram for each
// step and minute, as our profile has.
const labelSchema = `
CREATE TABLE labelled (id text PRIMARY KEY, workflow text, effect text, labels jsonb, result text,
	done boolean NOT NULL DEFAULT false, changed timestamptz DEFAULT clock_timestamp());
CREATE INDEX ON labelled USING gin (labels jsonb_path_ops);
CREATE TABLE timings (workflow text, step text, minute timestamptz, bucket int, runs bigint)`

const (
	byLabel = `SELECT *, count(*) OVER () FROM labelled WHERE labels @> jsonb_build_object('customer', $1::text)
		ORDER BY changed DESC LIMIT 100`

	profile = `SELECT workflow, step, minute, sum(runs) AS runs, sum(runs * bucket) AS total, max(bucket),
			min(bucket) FILTER (WHERE below >= 0.5 * whole) AS p50,
			min(bucket) FILTER (WHERE below >= 0.99 * whole) AS p99
		FROM (SELECT *, sum(runs) OVER (cell ORDER BY bucket) AS below, sum(runs) OVER cell AS whole FROM timings
			WHERE minute > now() - interval '1 day' WINDOW cell AS (PARTITION BY workflow, step, minute)) counted
		GROUP BY 1, 2, 3`

	// countTimings gives each workflow and each of its effects a histogram with 13 buckets.
	countTimings = `TRUNCATE timings; INSERT INTO timings
		SELECT workflow, effect, date_trunc('minute', changed), abs(hashtext(id) % 13), count(*) FROM labelled
		GROUP BY 1, ROLLUP (2), 3, 4`
)

// deliverLabelled is like deliver with one effect. Its first commit has the labels.
func (in inbox) deliverLabelled(id string, _ int) error {
	const begin = "INSERT INTO labelled (id, workflow, effect, labels) VALUES ($1, $2, $3, $4) ON CONFLICT DO NOTHING"
	const end = "UPDATE labelled SET result = $2, done = true, changed = now() WHERE id = $1"

	order := turn.OrderOf(id)
	return cmp.Or(in.write(begin, id, order.Workflow, order.Effect, order.Labels), in.write(end, id, turn.Receipt))
}

// fillLabelled is like fill, for the orders with labels.
func (in inbox) fillLabelled(_ string, total int) error {
	ctx := context.Background()
	var stored int
	if err := in.db.QueryRow(ctx, "SELECT count(*) FROM labelled").Scan(&stored); err != nil {
		return err
	}

	rows := pgx.CopyFromSlice(total-stored, func(i int) ([]any, error) {
		id := turn.StoredID(stored + 1 + i)
		order := turn.OrderOf(id)
		return []any{id, order.Workflow, order.Effect, order.Labels, turn.Receipt, true}, nil
	})
	columns := []string{"id", "workflow", "effect", "labels", "result", "done"}
	if _, err := in.db.CopyFrom(ctx, pgx.Identifier{"labelled"}, columns, rows); err != nil {
		return err
	}

	for _, statement := range []string{countTimings, "VACUUM ANALYZE labelled, timings", "CHECKPOINT"} {
		if _, err := in.db.Exec(ctx, statement); err != nil {
			return err
		}
	}
	return nil
}
