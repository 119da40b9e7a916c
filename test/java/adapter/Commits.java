import com.adaptris.core.Adapter;
import com.adaptris.core.AdaptrisMessage;
import com.adaptris.core.Service;
import com.adaptris.core.WorkflowImp;
import com.adaptris.core.services.splitter.MessageSplitterImp;
import java.nio.file.Paths;
import java.util.Arrays;

/** Commits FOLDER CASE: an adapter whose messages wait for the instance. It writes the journal of {@link Main}. */
public class Commits {
  public static void main(String[] args) throws Exception {
    Main.folder = Paths.get(args[0]);
    Main.boot();
    switch (args[1]) {
      case "acknowledge":
        acknowledge();
        break;
      case "full":
        Cases.workflow("full", Cases.to("first"), Cases.to("excess")).onAdaptrisMessage(Cases.message("m"));
        break;
      case "flood":
        flood();
        break;
      case "crowd":
        crowd();
        break;
      case "cancel":
        awaitCancels();
        break;
      default:
        throw new IllegalArgumentException(args[1]);
    }
    new Adapter().close(); // The jar sends its last reports.
    Runtime.getRuntime().halt(0);
  }

  /** Each workflow's name says how its message is acknowledged. */
  static void acknowledge() {
    Cases.workflow("unpublished", new Main.Step("look")).onAdaptrisMessage(Cases.message("m"));

    Cases.workflow("on-return", new Main.Splitter(Cases.to("part"))).onAdaptrisMessage(Cases.message("m"));
    Main.write("confirmed", "on-return", "-");

    AdaptrisMessage jms = Cases.message("m");
    jms.getObjectHeaders().put("onSuccess", (Runnable) () -> Main.write("confirmed", "by-callback", "-"));
    Cases.workflow("by-callback", Cases.to("out")).onAdaptrisMessage(jms);

    WorkflowImp http = Cases.workflow("by-interceptor", Cases.to("out"));
    http.getInterceptors().add((Runnable) () -> Main.write("confirmed", "by-interceptor", "-"));
    http.onAdaptrisMessage(Cases.message("m"));

    WorkflowImp failing = Cases.workflow("failed", Cases.to("out"), new Cases.Failing());
    failing.handler.limit = 0;
    failing.onAdaptrisMessage(Cases.message("m"));
    Main.write("confirmed", "failed", "-");
  }

  /** Publishes 40 messages at once, and writes "crowded" when all but four wait for a shared request. */
  static void crowd() throws InterruptedException {
    Thread[] consumers = new Thread[40];
    for (int i = 0; i < consumers.length; i++) {
      WorkflowImp workflow = Cases.workflow("w" + i, Cases.to("out" + i));
      AdaptrisMessage message = Cases.message("m" + i);
      consumers[i] = new Thread(() -> workflow.onAdaptrisMessage(message));
    }
    for (Thread consumer : consumers) consumer.start();
    while (Arrays.stream(consumers).filter(c -> c.getState() == Thread.State.WAITING).count() < 36) Main.sleep(10);
    Main.write("crowded", "-", "-");
    for (Thread consumer : consumers) consumer.join();
  }

  /** Runs messages that end only when they are cancelled, and writes "stored" when the error handler has one. */
  static void awaitCancels() throws InterruptedException {
    Service endless = new Main.Step("split") {
      @Override
      public void doService(AdaptrisMessage m) throws Exception {
        for (int i = 0; ; i++) {
          Cases.to("part").doService(new MessageSplitterImp().part(m, i));
          Main.sleep(50);
        }
      }
    };
    Service failsSlowly = new Cases.Failing() {
      @Override
      public void doService(AdaptrisMessage m) throws Exception {
        Main.sleep(50);
        super.doService(m);
      }
    };

    retryForEver("held!look", new Main.Step("look"), Cases.to("unwanted"));
    retryForEver("split", endless);
    retryForEver("retried", failsSlowly);
    Thread.currentThread().join();
  }

  static void retryForEver(String name, Service... services) {
    WorkflowImp w = Cases.workflow("orders", services);
    w.handler.limit = Integer.MAX_VALUE;
    w.handler.service = new Main.Step("store") {
      @Override
      public void doService(AdaptrisMessage m) {
        Main.write("stored", name, "-");
      }
    };
    new Thread(() -> w.onAdaptrisMessage(Cases.message(name))).start();
  }

  /** Reports more than the jar can queue, and writes "stalled" once no further message begins. */
  static void flood() throws InterruptedException {
    Service manyParts = new Main.Step("split") {
      @Override
      public void doService(AdaptrisMessage m) throws Exception {
        Main.Step step = new Main.Step("look");
        for (int i = 0; i < 200_000; i++) step.doService(new MessageSplitterImp().part(m, i));
      }
    };
    Cases.workflow("big", manyParts).onAdaptrisMessage(Cases.message("big"));
    Cases.workflow("small", Cases.to("small")).onAdaptrisMessage(Cases.message("small"));

    Thread consumer = new Thread(() -> {
      for (int i = 0; i < 6000; i++) Cases.workflow("many").onAdaptrisMessage(Cases.message("m" + i));
    });
    consumer.start();
    while (consumer.isAlive() && consumer.getState() != Thread.State.TIMED_WAITING) Main.sleep(10);
    Main.write("stalled", "-", "-");
    consumer.join();
  }
}
