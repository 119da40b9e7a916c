import com.adaptris.core.Adapter;
import com.adaptris.core.AdaptrisMessage;
import com.adaptris.core.DefaultAdaptrisMessageImp;
import com.adaptris.core.NullMessageProducer;
import com.adaptris.core.Service;
import com.adaptris.core.WorkflowImp;
import com.adaptris.core.jms.MetadataHandler;
import java.nio.file.Paths;
import java.util.concurrent.Semaphore;

/**
 * Cases FOLDER: an adapter that has a few messages, each of which is easily taken for another one. Cases FOLDER close: an adapter that ends right
 * after its only message. Both write the journal of {@link Main}.
 */
public class Cases {
  public static void main(String[] args) throws Exception {
    Main.folder = Paths.get(args[0]);
    Main.boot();
    if (args.length > 1) {
      workflow("last", new Main.Step("look")).onAdaptrisMessage(message("last"));
      new Adapter().close();
      Runtime.getRuntime().halt(0); // as when the last shutdown hook has returned
    }

    workflow("twice", new Main.Splitter(to("first")), new Main.Splitter(to("second"))).onAdaptrisMessage(message("twice"));

    for (String id : new String[] {"ID:1", "ID:2", "ID:1"})
      workflow("jms", to("jms")).onAdaptrisMessage(fromJms(id));

    // The message is sent to a queue, and is still in this workflow when it arrives in the next one with the same id of Interlok.
    Service relay =
        new Main.Step("relay") {
          @Override
          public void doService(AdaptrisMessage m) {
            AdaptrisMessage copy = new DefaultAdaptrisMessageImp("down", m.getUniqueId());
            copy.addMetadata("name", "down");
            untilReached(workflow("down", new Stuck("down-waits")), copy);
          }
        };
    untilReached(workflow("up", relay, to("up"), new Stuck("up-waits")), message("up"));

    WorkflowImp failing = workflow("failing", new Failing());
    failing.handler.limit = 0;
    failing.handler.service = new Main.Sequence("errors", to("errors"), new Stuck("handler-waits"));
    untilReached(failing, message("failing"));

    WorkflowImp closed = workflow("closed", new Failing());
    closed.handler.limit = 3;
    closed.handler.service = new Reached("given-up");
    closed.unavailableAt = 2;
    untilReached(closed, message("closed"));

    try {
      workflow("error", new Overflowing()).onAdaptrisMessage(message("error"));
    } catch (StackOverflowError e) {
      // A consumer only logs it.
    }

    System.setProperty("interlok.ha.id", "name, modified; order");
    for (String day : new String[] {"monday", "tuesday"}) {
      AdaptrisMessage m = new DefaultAdaptrisMessageImp(day);
      m.addMetadata("name", "daily.csv"); // an FTP consumer does not say when a file was modified
      workflow("ftp", to("ftp")).onAdaptrisMessage(m);
      m = new DefaultAdaptrisMessageImp("order");
      m.addMetadata("order", "17");
      workflow("order", to("order")).onAdaptrisMessage(m);
    }
    Main.write("idle", "-", "-");
    Thread.currentThread().join();
  }

  static WorkflowImp workflow(String id, Service... services) {
    return new WorkflowImp(id, new Main.Sequence("all", services), new NullMessageProducer());
  }

  static Service to(String producer) {
    return new Main.Producing(Main.files(producer));
  }

  static AdaptrisMessage fromJms(String id) {
    MetadataHandler.Message jms = new MetadataHandler.Message(id, "file");
    return new MetadataHandler().moveMetadata(jms, new DefaultAdaptrisMessageImp(id));
  }

  static AdaptrisMessage message(String name) {
    AdaptrisMessage m = new DefaultAdaptrisMessageImp(name);
    m.addMetadata("name", name);
    return m;
  }

  /** Starts a workflow, and returns when the message is in a service of the class {@link Reached}. */
  static void untilReached(WorkflowImp w, AdaptrisMessage m) {
    Semaphore reached = new Semaphore(0);
    m.getObjectHeaders().put("reached", reached);
    new Thread(() -> w.onAdaptrisMessage(m)).start();
    reached.acquireUninterruptibly();
  }

  static class Reached extends Main.Step {
    Reached(String id) {
      super(id);
    }

    @Override
    public void doService(AdaptrisMessage m) throws Exception {
      ((Semaphore) m.getObjectHeaders().get("reached")).release();
    }
  }

  static class Stuck extends Reached {
    Stuck(String id) {
      super(id);
    }

    @Override
    public void doService(AdaptrisMessage m) throws Exception {
      super.doService(m);
      Thread.currentThread().join();
    }
  }

  static class Overflowing extends Main.Step {
    Overflowing() {
      super("overflows");
    }

    @Override
    public void doService(AdaptrisMessage m) {
      throw new StackOverflowError();
    }
  }

  static class Failing extends Main.Step {
    Failing() {
      super("fails");
    }

    @Override
    public void doService(AdaptrisMessage m) throws Exception {
      throw new Exception("no");
    }
  }
}
