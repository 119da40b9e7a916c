import com.adaptris.core.AdaptrisMessage;
import com.adaptris.core.DefaultAdaptrisMessageImp;
import com.adaptris.core.Service;
import com.adaptris.core.WorkflowImp;
import com.adaptris.core.http.jetty.ResponseProducerImpl;
import com.adaptris.core.services.splitter.MessageSplitterImp;
import java.nio.file.Paths;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.Set;
import java.util.concurrent.CompletableFuture;

/**
 * RandomAdapter FOLDER SEED TWINS: an adapter whose workflows and messages follow from the seed. It writes the journal
 * of {@link Main}. Many messages have the same name. If TWINS is true, some have the same content too.
 */
public class RandomAdapter {
  static final int WORKFLOWS = 8;
  static final int MESSAGES = 25; // of each workflow

  private final Random random;
  private final String workflow;
  private int steps;

  RandomAdapter(Random random, String workflow) {
    this.random = random;
    this.workflow = workflow;
  }

  public static void main(String[] args) throws Exception {
    Main.folder = Paths.get(args[0]);
    Set<String> confirmed = Main.boot();
    Random seeds = new Random(Long.parseLong(args[1]));
    for (int i = 0; i < WORKFLOWS; i++) {
      RandomAdapter a = new RandomAdapter(new Random(seeds.nextLong()), "w" + i);
      new Thread(() -> a.consume(confirmed, Boolean.parseBoolean(args[2]))).start();
    }
    Thread.currentThread().join();
  }

  /** Delivers each message that is not confirmed, and confirms it a moment after its last attempt. */
  void consume(Set<String> confirmed, boolean twins) {
    WorkflowImp w = new WorkflowImp(workflow, sequence(0), Main.files(name()));
    w.handler.limit = random.nextInt(3);
    String name = "";
    String content = "";
    for (int i = 0; i < MESSAGES; i++) {
      if (i == 0 || random.nextInt(5) > 0 || !twins) {
        name = "file-" + random.nextInt(3);
        content = "m" + i;
      }
      String delivery = workflow + "-" + i;
      if (confirmed.contains(delivery)) continue;
      AdaptrisMessage m = new DefaultAdaptrisMessageImp(content);
      m.addMetadata("name", name);
      w.onAdaptrisMessage(m);
      w.handler.awaitRetries();
      Main.sleep(10); // so that some kills come between the end and the confirmation
      Main.write("confirmed", delivery, workflow);
    }
    Main.write("idle", "-", workflow);
  }

  String name() {
    return workflow + "-s" + steps++;
  }

  Service sequence(int depth) {
    Service[] services = new Service[2 + random.nextInt(3)];
    for (int i = 0; i < services.length; i++) services[i] = service(depth);
    return new Main.Sequence(name(), services);
  }

  Service service(int depth) {
    switch (random.nextInt(depth < 2 ? 8 : 6)) {
      case 0:
        return new Failing(name());
      case 1:
        return new Main.Producing(new Answering(name()));
      case 2:
        return new Transforming(name());
      case 6:
      case 7:
        return new Splitter(name(), sequence(depth + 1), random.nextBoolean());
      default:
        return new Main.Producing(Main.files(name()));
    }
  }

  /** Returns the number of the attempt, counted from 0. */
  static int attempt(AdaptrisMessage m) {
    return (Integer) m.getObjectHeaders().getOrDefault("autoRetryCount", 0);
  }

  /** Fails for some messages at their first attempts. */
  static class Failing extends Main.Step {
    Failing(String id) {
      super(id);
    }

    @Override
    public void doService(AdaptrisMessage m) throws Exception {
      if (Math.floorMod((m.getContent() + id).hashCode(), 11) < 2 - attempt(m)) throw new Exception("not now");
    }
  }

  /** Changes the content, and copies the keys of the object metadata into it. */
  static class Transforming extends Main.Step {
    Transforming(String id) {
      super(id);
    }

    @Override
    public void doService(AdaptrisMessage m) {
      ((DefaultAdaptrisMessageImp) m).setContent(m.getContent() + "+" + m.getObjectHeaders().size());
    }
  }

  /** Makes other parts at each attempt, as a query for the remaining rows does. It may use a thread for each part. */
  static class Splitter extends Main.Step {
    final Service service;
    final boolean pooled;

    Splitter(String id, Service service, boolean pooled) {
      super(id);
      this.service = service;
      this.pooled = pooled;
    }

    @Override
    public void doService(AdaptrisMessage m) throws Exception {
      List<CompletableFuture<Void>> parts = new ArrayList<>();
      for (int i = 1; i <= 2; i++) {
        int row = i + attempt(m);
        if (pooled) {
          AdaptrisMessage part = CompletableFuture.supplyAsync(() -> part(m, row), Splitter::spawn).join();
          parts.add(CompletableFuture.runAsync(() -> serve(part), Splitter::spawn));
        } else {
          serve(part(m, row));
        }
      }
      CompletableFuture.allOf(parts.toArray(new CompletableFuture<?>[0])).join();
    }

    static void spawn(Runnable task) {
      new Thread(task).start();
    }

    static AdaptrisMessage part(AdaptrisMessage whole, int row) {
      AdaptrisMessage part = new MessageSplitterImp().part(whole, row);
      part.getObjectHeaders().put("autoRetryCount", attempt(whole));
      return part;
    }

    void serve(AdaptrisMessage part) {
      try {
        service.doService(part);
      } catch (Exception e) {
        throw new IllegalStateException(e);
      }
    }
  }

  /** Answers the caller, in the journal. */
  static class Answering extends ResponseProducerImpl {
    final String id;

    Answering(String id) {
      this.id = id;
    }

    public String getUniqueId() {
      return id;
    }

    public void produce(AdaptrisMessage m) {
      Main.write("answered", m.getContent(), id);
    }

    public AdaptrisMessage request(AdaptrisMessage m) {
      throw new UnsupportedOperationException();
    }
  }
}
