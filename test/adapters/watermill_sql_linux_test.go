package adapters

import (
	"cmp"
	"context"
	"database/sql"
	"fmt"
	"strings"
	"testing"

	wmsql "github.com/ThreeDotsLabs/watermill-sql/v4/pkg/sql"
	"github.com/ThreeDotsLabs/watermill/message"
	_ "github.com/jackc/pgx/v5/stdlib"

	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/profiler/profilertest"
	"github.com/interlok-ha/interlok-ha/profiler/watermill"
	"github.com/interlok-ha/interlok-ha/test/witnesstest"
)

// Each case books an order. Its master ends between the end of the handler and the ack, and the next master receives
// the order again.
func TestDeliverRefusesTheTransactionOfWatermillSQL(t *testing.T) {
	onlyAtNight(t)
	db, err := sql.Open("pgx", witnesstest.Postgres(t, "").URL)
	check(t, err)
	defer db.Close()
	_, err = db.Exec("CREATE TABLE bookings (topic text)")
	check(t, err)

	config := wmsql.PublisherConfig{SchemaAdapter: wmsql.DefaultPostgreSQLSchema{}, AutoInitializeSchema: true}
	publisher, err := wmsql.NewPublisher(wmsql.BeginnerFromStdSQL(db), config, nil)
	check(t, err)
	options := watermill.Options{Publisher: publisher, PoisonTopic: "poison"}

	for _, c := range []struct {
		topic, wantErr string
		wantRows       int
	}{
		{topic: "undetected"}, // The transaction is taken outside of Deliver, which shows the loss.
		{topic: "refused", wantErr: "a transaction of your own"},
		{topic: "own", wantRows: 1},
	} {
		t.Run(c.topic, func(t *testing.T) {
			check(t, publisher.Publish(c.topic, message.NewMessage("o-17", []byte("{}"))))
			_, takeover := profilertest.New(t)

			for _, isSuccessor := range []bool{false, true} {
				order, crash := receiveFromSQL(t, db, c.topic)
				book := func(ctx context.Context, _ string) (any, error) {
					var target wmsql.ContextExecutor = wmsql.BeginnerFromStdSQL(db)
					switch c.topic {
					case "undetected":
						target, _ = wmsql.TxFromContext(order.Context())
					case "refused":
						target, _ = wmsql.TxFromContext(ctx)
					}
					_, err := target.ExecContext(ctx, "INSERT INTO bookings VALUES ($1)", c.topic)
					return nil, err
				}
				handle := func(m *message.Message) ([]*message.Message, error) {
					_, err := profiler.Effect(m.Context(), "book", "", book)
					return nil, err
				}

				_, err := watermill.Deliver(takeover().Workflow("orders"), options)(handle)(order)
				if !strings.Contains(fmt.Sprint(err), cmp.Or(c.wantErr, "<nil>")) {
					t.Errorf("error = %v, want %q", err, c.wantErr)
				}
				if isSuccessor {
					tx, _ := wmsql.TxFromContext(order.Context())
					check(t, tx.Commit())
				}
				crash()
			}

			var rows int
			check(t, db.QueryRow("SELECT count(*) FROM bookings WHERE topic = $1", c.topic).Scan(&rows))
			if rows != c.wantRows {
				t.Errorf("bookings = %d, want %d", rows, c.wantRows)
			}
		})
	}
}

// receiveFromSQL returns the next message of a topic. crash ends its subscriber without a commit.
func receiveFromSQL(t *testing.T, db *sql.DB, topic string) (_ *message.Message, crash func()) {
	subscriber, err := wmsql.NewSubscriber(wmsql.BeginnerFromStdSQL(db), wmsql.SubscriberConfig{
		SchemaAdapter:    wmsql.DefaultPostgreSQLSchema{},
		OffsetsAdapter:   wmsql.DefaultPostgreSQLOffsetsAdapter{},
		InitializeSchema: true,
	}, nil)
	check(t, err)
	messages, err := subscriber.Subscribe(t.Context(), topic)
	check(t, err)

	m := receive(t, messages)
	return m, func() {
		tx, _ := wmsql.TxFromContext(m.Context())
		_ = tx.Rollback() // The test may have committed it.
		check(t, subscriber.Close())
	}
}
