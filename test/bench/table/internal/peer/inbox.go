package main

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"maps"
	"net"
	"os"
	"path/filepath"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/interlok-ha/interlok-ha/test/bench/table/internal/turn"
)

const schema = `
CREATE TABLE inbox (id text PRIMARY KEY, effects int, result text, done boolean NOT NULL DEFAULT false);
CREATE TABLE entries (key text PRIMARY KEY, value text);
CREATE TABLE messages (id text PRIMARY KEY, workflow text, state text, result text, error text, changed timestamptz,
	took interval);
CREATE INDEX ON messages (changed);
CREATE INDEX ON messages (took)`

// These statements are used through the driver and through psql.
const (
	begin     = "INSERT INTO inbox (id) VALUES ($1) ON CONFLICT DO NOTHING"
	endEffect = "UPDATE inbox SET effects = $2, result = $3, done = $4 WHERE id = $1"
	put       = "INSERT INTO entries VALUES ($1, $2) ON CONFLICT (key) DO UPDATE SET value = excluded.value"
	get       = "SELECT value FROM entries WHERE key = $1"
)

// inbox does our works with tables in PostgreSQL. Each caller has a connection of its own.
type inbox struct {
	db  *pgxpool.Pool
	url string
}

func inboxWorks(url string) (map[string]turn.Work, error) {
	db, err := pgxpool.New(context.Background(), url+"&pool_max_conns=64")
	if err != nil {
		return nil, err
	}
	in := inbox{db, url}

	socket, err := net.Listen("unix", filepath.Join(os.TempDir(), "http"))
	if err != nil {
		return nil, err
	}

	deliver := turn.Repeated(func(id string, effects int) error { return in.deliver(id, effects, turn.Receipt) })
	deliverOne := turn.Repeated(func(id string, _ int) error { return in.deliver(id, 1, turn.Receipt) })
	result := turn.WithText(func(id, text string) error { return in.deliver(id, 1, text) })
	store := turn.Store{Put: func(key, value string) error { return in.write(put, key, value) }, Get: in.get}
	works := map[string]turn.Work{
		"deliver":        deliver,
		"wrap":           deliver,
		"deliver-beside": deliverOne,
		"kafka":          deliverOne,
		"payload":        deliverOne,
		"result":         result,
		"middleware":     result,
		"each":           turn.Repeated(in.each),
		"file":           turn.Consumer(in.consume).Files,
		"backlog":        turn.Consumer(in.consume).Backlog,
		"produce":        turn.WithText(in.produce),
		"put":            store.Puts,
		"get":            store.Gets,
		"fill":           turn.Repeated(in.fill),

		"deliver-labelled": turn.Repeated(in.deliverLabelled),
		"fill-labelled":    turn.Repeated(in.fillLabelled),
	}
	maps.Copy(works, in.clientWorks(socket))

	_, err = db.Exec(context.Background(), schema+";"+labelSchema)
	return works, err
}

// write commits a statement, and fails unless it has changed one row.
func (in inbox) write(statement string, args ...any) error {
	tag, err := in.db.Exec(context.Background(), statement, args...)
	return turn.Want("changed rows", tag.RowsAffected(), 1, err)
}

func (in inbox) get(key, want string) error {
	var value string
	err := in.db.QueryRow(context.Background(), get, key).Scan(&value)
	return turn.Want("the value", value, want, err)
}

// deliver inserts a row before the first effect. Like Deliver, it then commits the end of each effect. The last of
// these commits marks the row as done.
func (in inbox) deliver(id string, effects int, result string) error {
	err := in.write(begin, id)
	for effect := 1; effect <= effects && err == nil; effect++ {
		err = in.write(endEffect, id, effect, result, effect == effects)
	}
	return err
}

// each has one commit for each part, as Each has.
func (in inbox) each(id string, parts int) error {
	return turn.Parallel(parts, turn.PartsAtOnce, func(n int) error { return in.write(begin, fmt.Sprint(id, "/", n)) })
}

// consume gives the guarantees of Consume. It claims a file before it reads it, so that a new upload cannot replace it,
// and recognises the file by its name and its content. Each move survives a power cut.
func (in inbox) consume(dir string, _ int, read func(io.Reader) error) error {
	path := func(folder, name string) string { return filepath.Join(dir, folder, name) }
	files, err := os.ReadDir(path("in", ""))
	err = cmp.Or(err, os.Mkdir(path("work", ""), 0o700), os.Mkdir(path("done", ""), 0o700), syncPath(dir))
	if err != nil {
		return err
	}

	for _, entry := range files {
		name := entry.Name()
		if err := move(path("in", name), path("work", name)); err != nil {
			return err
		}
		file, err := os.Open(path("work", name))
		if err != nil {
			return err
		}

		hash := sha256.New()
		err = cmp.Or(
			file.Sync(),
			read(io.TeeReader(file, hash)),
			file.Close(),
			in.deliver(fmt.Sprintf("%s@%x", name, hash.Sum(nil)), 1, turn.Receipt),
			move(path("work", name), path("done", name)),
		)
		if err != nil {
			return err
		}
	}
	return nil
}

// produce commits that its draft is complete before it renames it. Otherwise a successor could not know whether the
// receiver has already collected the file.
func (in inbox) produce(id, content string) error {
	path := filepath.Join(os.TempDir(), id)
	return cmp.Or(
		in.write(begin, id),
		turn.WriteSynced(path+".tmp", []byte(content)),
		syncPath(os.TempDir()),
		in.write(endEffect, id, 1, path, false),
		move(path+".tmp", path),
		in.write(endEffect, id, 2, path, true),
		turn.Collect(path, len(content)),
	)
}

// move renames a file, and returns when that is on the disk.
func move(from, to string) error {
	err := cmp.Or(os.Rename(from, to), syncPath(filepath.Dir(to)))
	if err != nil || filepath.Dir(from) == filepath.Dir(to) {
		return err
	}
	return syncPath(filepath.Dir(from))
}

func syncPath(path string) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	return cmp.Or(file.Sync(), file.Close())
}

// fill adds messages until there are so many. Without its last statements, they would run during a later turn.
// Each message has taken at least a millisecond, as ours have in a crowd of callers.
func (in inbox) fill(_ string, total int) error {
	ctx := context.Background()
	_, err := in.db.Exec(ctx, `WITH added AS (
			INSERT INTO messages
			SELECT $2 || n, 'orders', CASE n % $3 WHEN 0 THEN 'failed' ELSE 'done' END, $4,
				CASE n % $3 WHEN 0 THEN $5 ELSE '' END, clock_timestamp(),
				(1 + 30 * random()) * interval '1 ms'
			FROM generate_series((SELECT count(*) + 1 FROM messages), $1) n RETURNING id)
		INSERT INTO inbox SELECT id, 1, $4, true FROM added`,
		total, turn.StoredPrefix, turn.DeclineEvery, turn.Receipt, turn.Declined)

	_, vacuumErr := in.db.Exec(ctx, "VACUUM ANALYZE inbox, messages")
	_, checkpointErr := in.db.Exec(ctx, "CHECKPOINT")
	return cmp.Or(err, vacuumErr, checkpointErr)
}
