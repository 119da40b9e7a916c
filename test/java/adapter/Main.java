import com.adaptris.core.AdaptrisMessage;
import com.adaptris.core.AdaptrisMessageProducer;
import com.adaptris.core.DefaultAdaptrisMessageImp;
import com.adaptris.core.NullMessageProducer;
import com.adaptris.core.Service;
import com.adaptris.core.WorkflowImp;
import com.adaptris.core.fs.FsProducer;
import com.adaptris.core.management.UnifiedBootstrap;
import com.adaptris.core.services.splitter.MessageSplitterImp;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.Paths;
import java.nio.file.StandardOpenOption;
import java.util.Collections;
import java.util.HashSet;
import java.util.Set;
import java.util.function.IntFunction;
import java.util.function.IntPredicate;

/**
 * An adapter with classes that have Interlok's names and methods. Main FOLDER MESSAGES: each of the workflows has so many messages in its queue, and
 * what it confirms comes no more. While FOLDER/endless exists, further messages follow.
 *
 * <p>FOLDER/journal gets a line for all that happens. A message "…!STEP" stays in that step until FOLDER/release exists.
 */
public class Main {
  static Path folder;

  public static void main(String[] args) throws Exception {
    folder = Paths.get(args[0]);
    Set<String> confirmed = boot();

    int messages = Integer.parseInt(args[1]);
    Service list = new Sequence("list", new Step("weigh"), new Producing(files("to-shop")), new Step("label"));
    consume("orders", new Sequence("all", new Step("validate"), list), files("to-carrier"), messages, confirmed);
    consume("parts", new Splitter(new Producing(files("to-part"))), new NullMessageProducer(), messages / 4, confirmed);
    consume("quiet", new Step("look"), new NullMessageProducer(), messages, confirmed);
    Service[] many = new Service[240]; // more publishes than interlok-ha keeps apart
    for (int i = 0; i < many.length; i++) many[i] = new Producing(files("many-" + i % 8));
    consume("many", new Sequence("all", many), new NullMessageProducer(), i -> "many-0", i -> i < 1, confirmed);
    for (String step : new String[] {"validate", "weigh", "to-shop", "label", "to-carrier"})
      consume("orders", new Sequence("all", new Step("validate"), list), files("to-carrier"), i -> "held!" + step, i -> i < 1, confirmed);
    Thread.currentThread().join(); // an adapter does not end by itself
  }

  /** Starts the adapter, waits while FOLDER/wait exists, and returns the messages that were confirmed before. */
  static Set<String> boot() throws Exception {
    UnifiedBootstrap boot = new UnifiedBootstrap();
    boot.createAdapter();
    write("loaded", "-", "-");
    boot.start();
    while (Files.exists(folder.resolve("wait"))) sleep(20);
    Set<String> confirmed = new HashSet<>();
    for (String line : Files.readAllLines(folder.resolve("journal"))) {
      if (line.contains(" confirmed ")) confirmed.add(line.split(" ")[2]);
    }
    return confirmed;
  }

  /** Returns a producer whose publishes can be left out. */
  static FsProducer files(String id) {
    Sender sender = new Sender(id);
    return new FsProducer(id, folder.resolve("out"), m -> sender.send(m, "there"));
  }

  static void awaitFile(String name) {
    while (!Files.exists(folder.resolve(name))) sleep(20);
  }

  static void consume(String workflow, Service services, AdaptrisMessageProducer producer, int messages, Set<String> confirmed) {
    IntFunction<String> names = i -> workflow + "-" + i + (i % 50 == 7 ? "?" : "");
    // A predecessor may have begun the message that follows the last one that it confirmed.
    IntPredicate exists = i -> i < messages || confirmed.contains(names.apply(i - 1)) || Files.exists(folder.resolve("endless"));
    consume(workflow, services, producer, names, exists, confirmed);
  }

  static void consume(String workflow, Service services, AdaptrisMessageProducer producer, IntFunction<String> names, IntPredicate exists, Set<String> confirmed) {
    WorkflowImp w = new WorkflowImp(workflow, services, producer);
    new Thread(
            () -> {
              for (int i = 0; exists.test(i); i++) {
                String name = names.apply(i);
                if (confirmed.contains(name)) continue;
                AdaptrisMessage m = new DefaultAdaptrisMessageImp(name);
                m.addMetadata("name", name.startsWith("held") ? name + " \"\\\t" + String.join("", Collections.nCopies(150, "\ud83d\ude00")) : name);
                write("begun", name, workflow);
                w.onAdaptrisMessage(m);
                w.handler.awaitRetries();
                write("confirmed", name, workflow);
              }
              write("idle", "-", workflow);
            })
        .start();
  }

  static synchronized void write(String what, String message, String where) {
    String line = System.currentTimeMillis() + " " + what + " " + message + " " + where + "\n";
    try {
      Files.write(folder.resolve("journal"), line.getBytes(StandardCharsets.UTF_8), StandardOpenOption.CREATE, StandardOpenOption.APPEND);
    } catch (IOException e) {
      throw new IllegalStateException(e);
    }
  }

  static void hold(AdaptrisMessage m, String step) {
    if (!m.getContent().endsWith("!" + step)) return;
    write("held", m.getContent(), step);
    awaitFile("release");
  }

  static void sleep(int ms) {
    try {
      Thread.sleep(ms);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
  }

  static class Step implements Service {
    final String id;

    Step(String id) {
      this.id = id;
    }

    public String getUniqueId() {
      return id;
    }

    public void doService(AdaptrisMessage m) throws Exception {
      hold(m, id);
      if (id.equals("label")) Thread.interrupted();
      if (id.equals("weigh") && m.getContent().endsWith("3")) Thread.currentThread().interrupt(); // as an adapter that stops does
    }
  }

  static class Sequence extends Step {
    final Service[] services;

    Sequence(String id, Service... services) {
      super(id);
      this.services = services;
    }

    @Override
    public void doService(AdaptrisMessage m) throws Exception {
      for (Service s : services) s.doService(m);
    }
  }

  static class Producing extends Step {
    final AdaptrisMessageProducer producer;

    Producing(AdaptrisMessageProducer producer) {
      super("produce");
      this.producer = producer;
    }

    @Override
    public void doService(AdaptrisMessage m) throws Exception {
      producer.produce(m);
    }
  }

  /** Makes three messages of one. */
  static class Splitter extends Step {
    final Service service;

    Splitter(Service service) {
      super("split");
      this.service = service;
    }

    @Override
    public void doService(AdaptrisMessage m) throws Exception {
      for (int i = 1; i <= 3; i++) service.doService(new MessageSplitterImp().part(m, i));
    }
  }

  /** Publishes into the journal. The first one of a message with a question mark fails the first time. */
  static class Sender implements AdaptrisMessageProducer {
    final String id;
    final Set<String> failed = java.util.concurrent.ConcurrentHashMap.newKeySet();

    Sender(String id) {
      this.id = id;
    }

    public String getUniqueId() {
      return id;
    }

    public void produce(AdaptrisMessage m) throws Exception {
      send(m, "there"); // Interlok's first versions call a second method of theirs
    }

    public void produce(AdaptrisMessage m, String destination) throws Exception {
      send(m, destination);
    }

    private void send(AdaptrisMessage m, String destination) throws Exception {
      if (Thread.currentThread().isInterrupted()) throw new IOException("interrupted");
      hold(m, id);
      if (id.equals("to-shop") && m.getContent().endsWith("?") && failed.add(m.getContent())) throw new IOException("no connection");
      write("published", m.getContent(), id);
    }

    public AdaptrisMessage request(AdaptrisMessage m) throws Exception {
      produce(m);
      return m;
    }
  }
}
