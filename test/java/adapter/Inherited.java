import com.adaptris.core.AdaptrisMessage;
import com.adaptris.core.Channel;
import com.adaptris.core.DefaultAdaptrisMessageImp;
import com.adaptris.core.Service;
import com.adaptris.core.WorkflowImp;
import com.adaptris.core.fs.FsConsumerImpl;
import com.adaptris.core.management.UnifiedBootstrap;
import java.io.File;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.Paths;

/**
 * Inherited FOLDER: an adapter whose first run ends abruptly, and whose second run gets messages that resemble those of
 * the first. Each case has a workflow and a producer of its name. It writes the journal of {@link Main}.
 */
public class Inherited {
  static boolean second; // whether this is the second run

  public static void main(String[] args) throws Exception {
    Main.folder = Paths.get(args[0]);
    second = !Main.boot().isEmpty();
    deliver("long-ago", Cases.message("m"));
    deliver("jms-before-stop", Cases.fromJms("ID:1"));
    duringStop(() -> {
      deliver("jms-in-stop", Cases.fromJms("ID:\"\u00e9"));
      deliver("file-in-stop", Cases.message("m"));
    });
    if (!second) Main.awaitFile("idle");

    deliver("later-file", fromFolder(second ? "2000" : "1000"));
    deliver("other-content", named(new DefaultAdaptrisMessageImp("run-" + second)));
    deliver("other-publish", Cases.message("m"), new Query());
    Cases.workflow("unknown", new Main.Producing(new Main.Sender("unknown"))).onAdaptrisMessage(Cases.message("m"));
    AdaptrisMessage renamed = Cases.message("m");
    renamed.addMetadata("file", "run-" + second);
    deliver("other-file", renamed);
    deliver("appends", Cases.message("m"));
    deliver("collected", inFolder("collected"));
    Files.delete(Main.folder.resolve("out/collected/file-null"));
    Service append = new Main.Step("restore") {
      @Override
      public void doService(AdaptrisMessage m) {
        ((DefaultAdaptrisMessageImp) m).setContent("row");
      }
    };
    Cases.workflow("rewritten", new Query(), Cases.to("header"), append, Cases.to("appended"))
        .onAdaptrisMessage(inFolder("rewritten"));
    AdaptrisMessage http = Cases.message("m");
    http.getObjectHeaders().put("jettyWrapper", "a caller");
    deliver("awaited", http);
    deliver("streamed", named(new Streamed()));
    Cases.workflow("response", new Main.Producing(new RandomAdapter.Answering("response")))
        .onAdaptrisMessage(Cases.message("m"));
    for (String key : new String[] {"JMSReplyTo", "jmsreplyto"}) {
      AdaptrisMessage request = Cases.message(key);
      request.getObjectHeaders().put(key, "a queue");
      Cases.workflow("jms-reply", new Main.Producing(new Replying())).onAdaptrisMessage(request);
    }
    Cases.workflow("other-parts", new Query(), new Main.Splitter(Cases.to("other-parts")))
        .onAdaptrisMessage(Cases.message("m"));
    splitById("stored-id", new Foreign(), Cases.to("stored-id"));
    splitById("two-by-id", Cases.to("data-by-id"), Cases.to("marker-by-id"));

    // These messages have to be recognised. They come last, because the jar looks back only two seconds.
    deliver("just-done", Cases.message("m"));
    deliver("met-twice", Cases.message("m"));
    if (second) deliver("met-twice", Cases.message("m"));
    deliver("same-file", fromFolder("1000"));
    consume("same-subfolder", "shops/north");
    consume("other-subfolder", second ? "south/today" : "north/today");
    Service notify = new Main.Step("notify") {
      @Override
      public void doService(AdaptrisMessage m) {
        if ("file-null".equals(m.getMetadataValue("producedname"))) Main.write("published", "name", "metadata");
      }
    };
    Cases.workflow("named", Cases.to("named"), notify).onAdaptrisMessage(Cases.message("m"));
    deliver("same-jms-id", Cases.fromJms("ID:1"));
    Cases.workflow("pooled", new RandomAdapter.Splitter("split", Cases.to("pooled"), true))
        .onAdaptrisMessage(Cases.message("m"));
    splitById("by-id", Cases.to("appends-by-id"));

    WorkflowImp retried = Cases.workflow("retried", Cases.to("before-failure"), new Flaky(), Cases.to("after-failure"));
    retried.onAdaptrisMessage(Cases.message("m"));
    retried.handler.awaitRetries();

    if (second) {
      deliver("in-flight", Cases.message("m"));
      Main.write("idle", "-", "-");
      Thread.currentThread().join();
    }
    WorkflowImp stuck = Cases.workflow("in-flight", Cases.to("in-flight"), new Cases.Stuck("waits"));
    Cases.untilReached(stuck, Cases.message("m"));
    Main.write("confirmed", "first-run", "-");
    System.exit(1); // the jar sends its last reports
  }

  /** Runs the deliveries while the adapter stops, and then starts it again. */
  static void duringStop(Runnable deliveries) {
    Channel channel = new Channel() {
      @Override
      public void stop() {
        deliveries.run();
      }
    };
    UnifiedBootstrap.adapter.getChannels().add(channel);
    channel.requestStart();

    UnifiedBootstrap.adapter.requestStop();
    UnifiedBootstrap.adapter.requestStart();
  }

  static void deliver(String name, AdaptrisMessage m, Service... before) {
    Cases.workflow(name, new Main.Sequence("before", before), Cases.to(name)).onAdaptrisMessage(m);
  }

  /** Splits a message into parts whose files are named after their ids, as they are by default. */
  static void splitById(String workflow, Service... producers) {
    Service each = new Main.Sequence("each", producers) {
      @Override
      public void doService(AdaptrisMessage m) throws Exception {
        m.addMetadata("by-id", "true");
        super.doService(m);
      }
    };
    Cases.workflow(workflow, new RandomAdapter.Splitter("split", each, true)).onAdaptrisMessage(Cases.message("m"));
  }

  /** Lets a consumer find a file in a subfolder. The consumer's own folder differs between the runs. */
  static void consume(String name, String subfolder) throws Exception {
    Path in = Main.folder.resolve(name + "-" + second);
    Files.createFile(Files.createDirectories(in.resolve(subfolder)).resolve("orders.csv"));
    new FsConsumerImpl(in.toFile(), Cases.workflow(name, Cases.to(name))) {
      @Override
      protected AdaptrisMessage createAdaptrisMessage(File renamed) {
        return fromFolder("1000");
      }
    }.pollNow();
  }

  /** Returns a message with the metadata of a file, and without any that interlok.ha.id names. */
  static AdaptrisMessage fromFolder(String lastModified) {
    AdaptrisMessage m = new DefaultAdaptrisMessageImp("rows");
    m.addMetadata("originalname", "orders.csv");
    m.addMetadata("lastmodified", lastModified);
    return m;
  }

  static AdaptrisMessage inFolder(String folder) {
    AdaptrisMessage m = Cases.message("m");
    m.addMetadata("folder", folder);
    return m;
  }

  static AdaptrisMessage named(AdaptrisMessage m) {
    m.addMetadata("name", "m");
    return m;
  }

  /** Sends to the queue that the caller has named. */
  static class Replying extends Main.Sender {
    Replying() {
      super("jms-reply");
    }

    public String getQueue() {
      return "%messageObject{JMSReplyTo}";
    }
  }

  /** Replaces the content with rows that differ between the runs. */
  static class Query extends Main.Step {
    Query() {
      super("query");
    }

    @Override
    public void doService(AdaptrisMessage m) {
      ((DefaultAdaptrisMessageImp) m).setContent("rows-" + second);
    }
  }

  /** Fails at the first attempt of the second run. */
  static class Flaky extends Main.Step {
    Flaky() {
      super("flaky");
    }

    @Override
    public void doService(AdaptrisMessage m) throws Exception {
      if (second && RandomAdapter.attempt(m) == 0) throw new Exception("not yet");
    }
  }

  /** A message whose payload only its producer may read. */
  static class Streamed extends DefaultAdaptrisMessageImp {
    Streamed() {
      super("stream");
    }

    @Override
    public InputStream getInputStream() {
      throw new AssertionError("the stream was read");
    }
  }
}
