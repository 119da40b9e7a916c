package adapters

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/test/system"
)

// This file has the trials in which a server fails, or refuses the consumer.

// ownNATS moves a trial to servers that it may disturb.
func ownNATS(s *trial, servers int, withheld string) *stream {
	n := newStream(s, startNATS(s.t, servers, withheld))
	s.broker = n
	n.create()
	return n
}

func kill(pids ...int) error { return syscall.Kill(pids[0], syscall.SIGKILL) }

// serverFails stops the server to which the client is connected, and which leads the consumer. To the client, a frozen
// server is like a machine without power.
func serverFails(fail func(...int) error, opts ...nats.Option) func(*trial) {
	return func(s *trial) {
		n := ownNATS(s, 3, "")
		leader := must(n.CreateConsumer(s.t.Context(), n.config)).CachedInfo().Cluster.Leader
		others := slices.Collect(maps.Keys(n.cluster.pids))
		others = slices.DeleteFunc(others, func(address string) bool { return address == leader })
		n.cluster.url = strings.Join(append([]string{leader}, others...), ",")
		n.more = append([]nats.Option{nats.DontRandomize()}, opts...)
		n.js = (&natsCluster{url: others[0]}).connect(s.t)
		release := s.hold("cut off")
		s.place("before", "cut off", "waiting")
		s.start()
		s.awaitTries("cut off", 1)
		check(s.t, fail(n.cluster.pids[leader]))
		began := time.Now()
		release()
		s.awaitShipment("waiting")
		s.t.Logf("consuming went on after %.1f s", time.Since(began).Seconds())
		s.request(func(ctx context.Context) error {
			ctx, cancel := context.WithTimeout(ctx, time.Second) // the stream may still be electing its leader
			defer cancel()
			_, err := n.js.Publish(ctx, s.name, []byte("after"), jetstream.WithMsgID("after"))
			return err
		})
		s.placed["after"] = 1
	}
}

var (
	serverFreezes  = serverFails(system.Freeze)
	serverIsKilled = serverFails(kill)
	// The client leaves the server by itself, while Consume is still waiting for the answer to its own ping.
	pingedServerFreezes = serverFails(system.Freeze, nats.PingInterval(2*time.Second))
)

// serverFreezesUnderPublisher lets the program publish so many bytes a second, which the frozen server's kernel
// acknowledges for a while. The plain dialer lets Consume see the socket's send queue.
func serverFreezesUnderPublisher(rate int) func(*trial) {
	publish := func(conn *nats.Conn) {
		for ; !conn.IsClosed(); time.Sleep(time.Second / 10) {
			_ = conn.Publish("$JS.ACK.unused", make([]byte, rate/10)) // The user may publish to few subjects.
		}
	}
	begin := nats.ConnectHandler(func(conn *nats.Conn) { go publish(conn) })
	return serverFails(system.Freeze, nats.SetCustomDialer(new(net.Dialer)), begin)
}

func passwordIsWrong(s *trial) {
	n := ownNATS(s, 1, "")
	s.start()
	s.ship("before")
	n.cluster.setLogin("mistyped", "")
	s.await("the login is refused several times", func() bool { return s.line.dials() > 4 })
	n.cluster.setLogin(password, "")
	s.wantLogged("can give up", 0)
}

func connectionGivesUp(s *trial) {
	n := ownNATS(s, 1, "")
	n.more = []nats.Option{func(o *nats.Options) error { o.IgnoreAuthErrorAbort = false; return nil }}
	s.start()
	s.ship("before")
	n.cluster.setLogin("mistyped", "")
	s.awaitReport(call.Unreadable, "nats.IgnoreAuthErrorAbort()")
	s.wantLogged("can give up", 1)
	s.stop()
	n.cluster.setLogin(password, "")
	n.more = nil
	s.start()
}

func permissionIsMissing(subject string) func(*trial) {
	return func(s *trial) {
		n := ownNATS(s, 1, subject)
		n.config.AckWait = time.Second
		s.place("first")
		s.start()
		s.awaitReport(call.Unreadable, ` to "`+subject)
		n.cluster.setLogin(password, "")
		if subject == nats.InboxPrefix {
			s.awaitReport(call.Unreadable, "restart")
			s.stop()
			s.request(n.tryLogin)
			s.start()
		}
	}
}

// tryLogin returns nil if a new connection of the user shop receives answers.
func (n *stream) tryLogin(context.Context) error {
	conn, err := nats.Connect(n.cluster.url, nats.UserInfo("shop", password))
	if err != nil {
		return err
	}
	defer conn.Close()
	_, err = conn.Request("$JS.API.STREAM.INFO."+n.s.name, nil, time.Second)
	return err
}

// Without this permission the consumer goes on, and warns of a gap that it cannot explain.
func streamStateIsDenied(s *trial) {
	ownNATS(s, 1, "$JS.API.STREAM.INFO")
	purgeBehindSlowOrder(s)
	s.awaitLog("$JS.API.STREAM.INFO")
	s.ship("next")
	s.awaitLog("messages may have been removed unread")
}

// A denied request would reach the program, through its error handler and the connection's LastError.
func filterNeedsNoStreamState(s *trial) {
	n := ownNATS(s, 1, "$JS.API.STREAM.INFO")
	n.more = []nats.Option{nats.ErrorHandler(func(_ *nats.Conn, _ *nats.Subscription, err error) {
		s.t.Errorf("the program's connection has the error %v", err)
	})}
	shipAmongOthers(s, n.addSubject())
}

func patternLosesAccess(s *trial) {
	k := s.broker.(*topic)
	k.more = []kgo.Opt{kgo.ConsumeRegex(), kgo.ConsiderMissingTopicDeletedAfter(time.Millisecond)}
	clients := make(chan *kgo.Client, 1)
	k.more = append(k.more, kgo.WithHooks(newClientHook(clients)))
	s.start()
	s.ship("before")
	_, err := k.admin.DeleteACLs(s.t.Context(), mayRead().Topics(s.name))
	check(s.t, err)
	client := <-clients
	s.await("the client has dropped the topic", func() bool {
		client.ForceMetadataRefresh()
		return len(client.GetConsumeTopics()) == 0
	})
	s.awaitReport(call.Unreadable, "find the topic "+s.name+": TOPIC_AUTHORIZATION_FAILED")
	k.permit()
}

type newClientHook chan<- *kgo.Client

func (h newClientHook) OnNewClient(client *kgo.Client) { h <- client }

func patternLosesTopic(s *trial) {
	k := s.broker.(*topic)
	k.more = []kgo.Opt{
		kgo.ConsumeRegex(),
		kgo.ConsiderMissingTopicDeletedAfter(time.Second),
		kgo.MetadataMaxAge(time.Second),
	}
	s.start()
	s.ship("before")
	k.remove()
	s.awaitReport(call.Waiting, "pattern")
	s.broker = k.sibling("-eu")
}

// The second deployment finds the InstanceID taken, as does the successor of a dead master.
func deploymentsShareID(s *trial) {
	s.start()
	s.ship("first")
	stopFirst := s.stop
	defer stopFirst()
	s.start()
	s.awaitLog("former member was removed")
	s.await("the loser is refused again and again", func() bool {
		return s.logged("UNRELEASED_INSTANCE_ID") > s.logged("former member")+2
	})
}

// brokerIsKilled kills the leader of the partition. Its topic is on the shared brokers, so it runs after all others.
func brokerIsKilled(s *trial) {
	k := s.broker.(*topic)
	var leader int32
	s.request(func(ctx context.Context) error {
		topics, err := k.admin.ListTopics(ctx, k.name)
		for _, p := range topics[k.name].Partitions {
			if s.partition, leader = p.Partition, p.Leader; leader > 0 { // broker 0 is the only controller
				return nil
			}
		}
		return errors.Join(err, fmt.Errorf("the partitions are %v", topics))
	})
	s.start()
	s.ship("before")
	check(s.t, kill(k.cluster.pids[leader]))
}
