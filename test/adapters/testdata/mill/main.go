// Mill ships the orders that it reads through Watermill. With arguments, it publishes those orders instead. BROKER
// names a row of the guide's table of brokers, and BROKER_URL is the address.
package main

import (
	"context"
	"database/sql"
	"log"
	"net/http"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"github.com/IBM/sarama"
	wm "github.com/ThreeDotsLabs/watermill"
	"github.com/ThreeDotsLabs/watermill-amqp/v3/pkg/amqp"
	"github.com/ThreeDotsLabs/watermill-kafka/v3/pkg/kafka"
	wmsql "github.com/ThreeDotsLabs/watermill-sql/v4/pkg/sql"
	"github.com/ThreeDotsLabs/watermill/message"
	"github.com/ThreeDotsLabs/watermill/message/router/middleware"
	_ "github.com/jackc/pgx/v5/stdlib"

	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/profiler/httphook"
	"github.com/interlok-ha/interlok-ha/profiler/watermill"
)

var logger = wm.NewStdLogger(false, false)

var brokers = map[string]func(url string) (message.Publisher, message.Subscriber){
	"RabbitMQ":   openRabbitMQ,
	"Kafka":      openKafka,
	"PostgreSQL": openPostgreSQL,
}

func openRabbitMQ(url string) (message.Publisher, message.Subscriber) {
	config := amqp.NewDurableQueueConfig(url)
	config.Publish.ConfirmDelivery = true
	config.Consume.Qos.PrefetchCount = 20

	subscriber := must(amqp.NewSubscriber(config, logger))
	check(subscriber.SubscribeInitialize("orders"))
	return must(amqp.NewPublisher(config, logger)), subscriber
}

func openKafka(address string) (message.Publisher, message.Subscriber) {
	out := kafka.PublisherConfig{
		Brokers:               []string{address},
		Marshaler:             kafka.DefaultMarshaler{},
		OverwriteSaramaConfig: kafka.DefaultSaramaSyncPublisherConfig(),
	}
	out.OverwriteSaramaConfig.Version = sarama.V3_6_0_0

	in := kafka.SubscriberConfig{
		Brokers:               []string{address},
		Unmarshaler:           kafka.DefaultMarshaler{},
		ConsumerGroup:         "shop",
		OverwriteSaramaConfig: kafka.DefaultSaramaSubscriberConfig(),
	}
	in.OverwriteSaramaConfig.Version = sarama.V3_6_0_0
	in.OverwriteSaramaConfig.Consumer.Offsets.Initial = sarama.OffsetOldest
	return must(kafka.NewPublisher(out, logger)), must(kafka.NewSubscriber(in, logger))
}

func openPostgreSQL(url string) (message.Publisher, message.Subscriber) {
	db := wmsql.BeginnerFromStdSQL(must(sql.Open("pgx", url)))
	out := wmsql.PublisherConfig{SchemaAdapter: wmsql.DefaultPostgreSQLSchema{}, AutoInitializeSchema: true}
	in := wmsql.SubscriberConfig{
		SchemaAdapter:    wmsql.DefaultPostgreSQLSchema{},
		OffsetsAdapter:   wmsql.DefaultPostgreSQLOffsetsAdapter{},
		InitializeSchema: true,
	}
	return must(wmsql.NewPublisher(db, out, logger)), must(wmsql.NewSubscriber(db, in, logger))
}

func ship(m *message.Message) error {
	_, err := profiler.Effect(m.Context(), "ship", "", func(ctx context.Context, key string) (any, error) {
		order := strings.NewReader(m.UUID)
		request := must(http.NewRequestWithContext(ctx, http.MethodPost, os.Getenv("CARRIER_URL"), order))
		request.Header.Set(httphook.Header, profiler.ID(ctx)+"@"+key)

		response, err := http.DefaultClient.Do(request)
		if err != nil {
			return nil, err
		}
		return nil, response.Body.Close()
	})
	return err
}

func main() {
	publisher, subscriber := brokers[os.Getenv("BROKER")](os.Getenv("BROKER_URL"))
	if orders := os.Args[1:]; len(orders) > 0 {
		for _, order := range orders {
			check(publisher.Publish("orders", message.NewMessage(order, []byte("{}"))))
		}
		return
	}

	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	orders := must(profiler.Connect(ctx)).Workflow("orders", profiler.Graceful())

	router := message.NewDefaultRouter(logger)
	router.AddMiddleware(
		must(middleware.PoisonQueue(publisher, "poison")),
		middleware.Retry{MaxRetries: 3}.Middleware,
		watermill.Deliver(orders, watermill.Options{Publisher: publisher, PoisonTopic: "poison"}),
	)
	router.AddConsumerHandler("ship", "orders", subscriber, ship)
	check(router.Run(ctx))
}

func must[T any](v T, err error) T {
	check(err)
	return v
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
