import com.adaptris.core.Adapter;
import com.adaptris.core.AdaptrisMessage;
import com.adaptris.core.AdaptrisPollingConsumer;
import com.adaptris.core.Channel;
import com.adaptris.core.ConnectionErrorHandler;
import com.adaptris.core.DefaultAdaptrisMessageImp;
import com.adaptris.core.NullMessageProducer;
import com.adaptris.core.PollingTrigger;
import com.adaptris.core.PoolingWorkflow;
import com.adaptris.core.WorkflowImp;
import com.adaptris.core.ftp.FtpConsumer;
import com.adaptris.core.http.jetty.BasicJettyConsumer;
import com.adaptris.core.http.jetty.JettyAsyncWorkflowInterceptor;
import com.adaptris.core.http.jetty.JettyConnection;
import com.adaptris.core.jms.JmsConnection;
import com.adaptris.core.management.ShutdownHandler;
import com.adaptris.core.management.UnifiedBootstrap;
import com.adaptris.core.runtime.AdapterManager;
import java.nio.file.Paths;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;

/**
 * The command "MessageStop FOLDER" runs an adapter. It stops the adapter's pooling workflows and its FTP, JMS and HTTP
 * consumers while they are processing messages. It prints a line "CASE: OUTCOME" for each case. Each case has a
 * workflow of the same name.
 */
public class MessageStop {
  static final Adapter adapter = UnifiedBootstrap.adapter;

  public static void main(String[] args) throws Exception {
    Main.folder = Paths.get(args[0]);
    Main.boot();

    polls();
    pools();
    laterPolls();
    pollerOnConnection();
    requests();
    unansweredRequest();
    requestThatStops();
    cutOff();
    adapter.requestClose(); // This sends the last reports.
    System.exit(0);
  }

  static void polls() throws Exception {
    Case ftp = new Case("ftp").withFtp().start(1);
    ftp.finishDuring(ftp.channel::requestStop).print(ftp.files());

    Case download = new Case("download").withFtp();
    ((FtpConsumer) download.workflow.consumer).download = download::hold;
    download.start(1).finishDuring(download.channel::requestStop).print(download.files());

    Case hook = new Case("hook").withFtp().start(1);
    hook.finishDuring(new ShutdownHandler()).print(hook.files());
    FileStop.restartEmpty();

    // This case uses a kind of consumer for which our jar has no special support. The consumer acknowledges each mail
    // only after the workflow has processed it.
    Case mail = new Case("mail");
    mail.released.countDown();
    Case confirms = new Case("confirms").withTrigger(); // This case is used only for its method hold.
    AtomicInteger confirmed = new AtomicInteger();
    new AdaptrisPollingConsumer(mail.workflow) {
      @Override
      protected int processMessages() {
        do {
          mail.workflow.onAdaptrisMessage(new DefaultAdaptrisMessageImp("mail"));
          if (confirms.hold()) confirmed.incrementAndGet();
        } while (continueProcessingMessages(confirmed.get()) && confirmed.get() < 20);
        return confirmed.get();
      }
    };
    mail.start(1);
    confirms.reached.acquire();
    confirms.finishDuring(mail.channel::requestStop);
    mail.print(confirmed + " confirmed");
  }

  static void pools() throws Exception {
    Case files = new Case("pool", true).withFtp().startPool();
    files.finishDuring(files.channel::requestStop).print(files.files());

    Case old = new Case("pool-of-3", true).withFtp();
    ((PoolingWorkflow) old.workflow).isInterlok3 = true;
    old.startPool().finishDuring(old.workflow::requestClose).print(old.files());

    // These JMS queues never run out of messages. So if a stop simply waited until the pool of workers is idle, it
    // would run into its timeout of one minute.
    Case jms = new Case("jms", true).withJms().startPool();
    jms.finishDuring(jms.channel::requestStop).print(jms.late + " too late to confirm");

    Case workflow = new Case("jms-workflow", true).withJms().startPool();
    workflow.finishDuring(workflow.workflow::requestStop).print("");
  }

  /**
   * An open message may wait for the answer of a later channel that polls a queue, so that channel has to go on
   * polling. A trigger in a later channel has to pause, because each of its messages would prolong the stop.
   */
  static void laterPolls() throws Exception {
    pollDuring(new ShutdownHandler(), new Case("file-asks").withFtp().start(1), new Case("answers").withQueue());
    pollDuring(adapter::requestStop, new Case("jms-asks", true).withJms().startPool(), new Case("answers").withQueue());
    pollDuring(adapter::requestStop, new Case("queue-asks").withQueue().start(1), new Case("answers").withQueue());
    pollDuring(adapter::requestStop, new Case("two-triggers").withTrigger().start(1), new Case("later").withTrigger());
  }

  /** Makes the later channel poll while the stop is waiting for the messages of the first one. */
  private static void pollDuring(Runnable stop, Case first, Case later) throws Exception {
    AdaptrisPollingConsumer consumer = (AdaptrisPollingConsumer) later.workflow.consumer;
    later.released.countDown();
    later.start(1);
    consumer.awaitPoll();

    Thread stopping = FileStop.untilItWaits(stop);
    int polled = consumer.pollNow();
    first.released.countDown();
    stopping.join();

    first.print(polled + " polled later");
    FileStop.restartEmpty();
  }

  /** The stop of a JMS connection leaves the wait for a polling consumer to that consumer's own stop. */
  static void pollerOnConnection() throws Exception {
    Case queue = new Case("on-connection").withQueue().start(1);
    JmsConnection connection = new JmsConnection("broker", "tcp://broker");
    connection.retrieveMessageConsumers().add(queue.workflow.consumer);

    boolean waits = FileStop.untilItWaits(connection::stop).isAlive();
    queue.finishDuring(queue.channel::requestStop).print(waits ? "connection waits" : "connection stops");
  }

  static void requests() throws Exception {
    for (String name : new String[] {"jetty", "embedded"}) {
      Case http = new Case(name);
      BasicJettyConsumer consumer = new BasicJettyConsumer(http.workflow);
      JettyConnection server = new JettyConnection(consumer);
      if (name.equals("jetty")) http.channel.consumeConnection = server;
      http.start(0);

      BasicJettyConsumer.Response open = new BasicJettyConsumer.Response();
      new Thread(server.threads, () -> consumer.servlet.service("open", open)).start();
      http.reached.acquire();
      Thread stop = FileStop.untilItWaits(http.channel::requestStop);
      BasicJettyConsumer.Response during = new BasicJettyConsumer.Response();
      consumer.servlet.service("during", during);
      http.released.countDown();
      stop.join();

      http.start(0);
      BasicJettyConsumer.Response after = new BasicJettyConsumer.Response();
      consumer.servlet.service("after", after);
      http.print("statuses " + open.status + " " + during.status + " " + after.status);
    }
  }

  /** A stop waits for the message of a request, but not for a response that another workflow would have to send. */
  static void unansweredRequest() throws Exception {
    Case http = new Case("async");
    http.workflow.getInterceptors().add(new JettyAsyncWorkflowInterceptor());
    BasicJettyConsumer consumer = new BasicJettyConsumer(http.workflow);
    JettyConnection server = new JettyConnection(consumer);
    http.channel.consumeConnection = server;
    http.start(0);

    BasicJettyConsumer.Response response = new BasicJettyConsumer.Response();
    Thread request = new Thread(server.threads, () -> consumer.servlet.service("open", response));
    request.start();
    http.reached.acquire();
    http.finishDuring(http.channel::requestStop);
    request.join();
    http.print("status " + response.status);
  }

  /**
   * A pooling workflow processes an HTTP request, and a service in that workflow stops the workflow's own channel. The
   * request cannot end before the service returns. So the stop must not wait for the request, or it would deadlock.
   */
  static void requestThatStops() throws Exception {
    Case http = new Case("own-request", true) {
      @Override
      public void doService(AdaptrisMessage m) {
        channel.requestStop();
        finished.incrementAndGet();
      }
    };
    http.workflow.getInterceptors().add("jetty-pooling-workflow-interceptor");
    BasicJettyConsumer consumer = new BasicJettyConsumer(http.workflow);
    JettyConnection server = new JettyConnection(consumer);
    http.channel.consumeConnection = server;
    http.start(0);

    BasicJettyConsumer.Response response = new BasicJettyConsumer.Response();
    Thread request = new Thread(server.threads, () -> consumer.servlet.service("stop", response));
    request.start();
    request.join();
    http.print("status " + response.status);
  }

  static void cutOff() throws Exception {
    Case restarted = new Case("restarted", true).withFtp().startPool();
    restarted.loseConnection().print("");

    new Case("trigger").withTrigger().start(1).loseConnection().print("");

    Case forced = new Case("forced").withFtp().start(1);
    Case trigger = new Case("forced-trigger").withTrigger().start(1);
    new AdapterManager().forceClose();
    forced.print(forced.files());
    trigger.print("");
    FileStop.restartEmpty();
  }

  /** A channel with one workflow, and the service in which its messages wait. */
  static class Case extends Main.Step {
    final Semaphore reached = new Semaphore(0);
    final CountDownLatch released = new CountDownLatch(1);
    final List<String> server = new CopyOnWriteArrayList<>();
    final AtomicInteger finished = new AtomicInteger();
    final AtomicInteger stored = new AtomicInteger(); // This counts the messages that the error handler stored whole.
    // This counts the messages that finished after their consumer had stopped.
    final AtomicInteger late = new AtomicInteger();
    final Channel channel = adapter.addChannel();
    final WorkflowImp workflow;

    Case(String name) {
      this(name, false);
    }

    Case(String name, boolean pooling) {
      super(name);
      NullMessageProducer producer = new NullMessageProducer();
      workflow = pooling ? new PoolingWorkflow(name, this, producer) : new WorkflowImp(name, this, producer);
      workflow.handler.limit = 0;
      workflow.handler.service = new Main.Step("stores") {
        @Override
        public void doService(AdaptrisMessage m) {
          if (!Thread.currentThread().isInterrupted()) stored.incrementAndGet();
        }
      };
      channel.add(workflow);
    }

    Case withFtp() {
      for (int i = 1; i <= 20; i++) server.add("file-" + i);
      new FtpConsumer(server, workflow);
      return this;
    }

    Case withTrigger() {
      new PollingTrigger(workflow);
      return this;
    }

    /** Adds a consumer that polls a broker's queue, and always finds one message. */
    Case withQueue() {
      new AdaptrisPollingConsumer(workflow) {
        @Override
        protected int processMessages() {
          retrieveAdaptrisMessageListener().onAdaptrisMessage(new DefaultAdaptrisMessageImp("request"));
          return 1;
        }
      };
      return this;
    }

    Case withJms() {
      JmsConnection connection = new JmsConnection("broker", "tcp://broker");
      connection.addConsumer(workflow);
      channel.consumeConnection = connection;
      return this;
    }

    @Override
    public void doService(AdaptrisMessage m) throws Exception {
      if (!hold()) throw new Exception("interrupted");
      if (!workflow.consumer.isStarted()) late.incrementAndGet();
      finished.incrementAndGet();
    }

    /** Waits until the test releases the message, and reports whether it has. It preserves the interrupt flag. */
    boolean hold() {
      reached.release();
      try {
        return released.await(20, TimeUnit.SECONDS);
      } catch (InterruptedException e) {
        Thread.currentThread().interrupt();
        return false;
      }
    }

    Case start(int open) {
      channel.requestStart();
      reached.acquireUninterruptibly(open);
      return this;
    }

    /** Returns when both workers are busy, and the consumer waits with a third message. */
    Case startPool() {
      start(2);
      while (!((PoolingWorkflow) workflow).workers.hasQueuedThreads()) Main.sleep(5);
      return this;
    }

    Case finishDuring(Runnable stop) throws InterruptedException {
      Thread thread = FileStop.untilItWaits(stop);
      released.countDown();
      thread.join();
      return this;
    }

    Case loseConnection() {
      new ConnectionErrorHandler(channel, false).handleConnectionException();
      return this;
    }

    String files() {
      return server.size() + " left, first " + (server.isEmpty() ? "none" : server.get(0));
    }

    void print(String more) throws InterruptedException {
      if (workflow instanceof PoolingWorkflow) ((PoolingWorkflow) workflow).awaitWorkers();
      String outcome = finished + " finished, " + stored + " stored";
      System.out.println(id + ": " + outcome + (more.isEmpty() ? "" : ", " + more));
      adapter.getChannels().remove(channel);
    }
  }
}
