import com.adaptris.core.Adapter;
import com.adaptris.core.AdaptrisMessage;
import com.adaptris.core.Channel;
import com.adaptris.core.DefaultAdaptrisMessageImp;
import com.adaptris.core.Service;
import com.adaptris.core.WorkflowImp;
import com.adaptris.core.fs.FsProducer;
import com.adaptris.core.jdbc.JdbcService;
import com.adaptris.core.management.UnifiedBootstrap;
import java.nio.file.Paths;

/** Limits FOLDER CASE: an adapter that meets a limit, or that does not work. It writes the journal of {@link Main}. */
public class Limits {
  public static void main(String[] args) throws Exception {
    Main.folder = Paths.get(args[0]);
    if (args[1].equals("slow-stop")) Runtime.getRuntime().addShutdownHook(new Thread(Limits::stopSlowly));
    try {
      Main.boot();
    } catch (IllegalStateException e) {
      System.err.println("(Error) Adapter Startup failure"); // Interlok goes on, too
    }
    Adapter adapter = UnifiedBootstrap.adapter;
    switch (args[1]) {
      case "publish":
        Cases.workflow("small", Cases.to("small")).onAdaptrisMessage(Cases.message("small"));
        break;
      case "effects":
        holdAfter(new JdbcService("a database"), Cases.message("connected"));
        holdAfter(new Foreign(), Cases.message("foreign"));
        holdAfter(new Main.Splitter(Cases.to("part")), Cases.message("split"));
        AdaptrisMessage large = new DefaultAdaptrisMessageImp(new String(new char[300_000]));
        large.addMetadata("name", "large");
        holdAfter(new Main.Step("look"), large);
        holdAfterFiles();
        holdAfter(new JdbcService(null), Cases.message("pure"));
        break;
      case "channel":
        Channel failing = adapter.addChannel();
        failing.portIsTaken = true;
        new Thread(failing::requestStart).start();
        break;
      case "no-broker":
        Channel waiting = adapter.addChannel();
        waiting.brokerIsDown = true;
        new Thread(waiting::requestStart).start();
        break;
      case "services":
        Cases.workflow("small", new Foreign(), new JdbcService(null), Cases.to("small"))
            .onAdaptrisMessage(Cases.message("small"));
        break;
      case "connected":
        Cases.workflow("rows", new Main.Splitter(new JdbcService("a database")))
            .onAdaptrisMessage(Cases.message("rows"));
        System.exit(0);
        break;
      case "stop-at-fence":
        Runtime.getRuntime().addShutdownHook(new Thread(() -> Main.sleep(1500))); // six rounds of declarations
        Cases.workflow("small", Cases.to("small")).onAdaptrisMessage(Cases.message("small"));
        break;
      case "stop":
        adapter.requestStop();
        break;
      case "restart":
        adapter.requestClose();
        adapter.requestStart();
        Main.sleep(6500); // longer than the jar lets an adapter be stopped
        System.exit(7);
        break;
      default:
    }
    Thread.currentThread().join();
  }

  /** Waits for the test, and then passes a message to the error handler. */
  static void stopSlowly() {
    Main.awaitFile("stopped");
    WorkflowImp failing = Cases.workflow("failing", new Cases.Failing());
    failing.handler.limit = 0;
    failing.handler.service = Cases.to("errors");
    failing.onAdaptrisMessage(Cases.message("stored"));
    UnifiedBootstrap.adapter.requestClose();
  }

  static void holdAfter(Service service, AdaptrisMessage m) {
    Cases.untilReached(Cases.workflow("effects", service, new Cases.Stuck("waits")), m);
  }

  /** Holds messages that have written files, of which the next delivery would write most again. */
  static void holdAfterFiles() {
    holdAfter(toFile("out", "orders.csv"), Cases.message("fixed-name"));
    holdAfter(toFile("out", "%1$s"), Cases.message("default-name"));
    holdAfter(toFile("out", "orders-%2$tH%2$tM"), Cases.message("timed-name"));
    holdAfter(toFile("out", "orders.csv"), new DefaultAdaptrisMessageImp("unnamed", "unnamed"));

    holdPartAfter("one-file", toFile("data", "%1$s"));
    holdPartAfter("two-files", toFile("data", "%1$s"), toFile("marker", "%1$s.ok"));
    holdPartAfter("stored-id", new Foreign(), toFile("data", "%1$s"));
  }

  static void holdPartAfter(String name, Service... services) {
    Service each = new Main.Sequence("each", new Main.Sequence("before", services), new Cases.Stuck("waits"));
    AdaptrisMessage m = Cases.message(name);
    Cases.untilReached(Cases.workflow("effects", new Main.Splitter(new Main.Step("pass") {
      @Override
      public void doService(AdaptrisMessage part) throws Exception {
        part.getObjectHeaders().putAll(m.getObjectHeaders());
        each.doService(part);
      }
    })), m);
  }

  static Service toFile(String producer, String format) {
    FsProducer files = Main.files(producer);
    files.format = format;
    return new Main.Producing(files);
  }
}
