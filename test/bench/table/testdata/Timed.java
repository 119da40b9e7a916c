import com.adaptris.core.AdaptrisMessage;
import com.adaptris.core.AdaptrisMessageProducer;
import com.adaptris.core.DefaultAdaptrisMessageImp;
import com.adaptris.core.Service;
import com.adaptris.core.WorkflowImp;
import com.adaptris.core.management.UnifiedBootstrap;
import java.io.PrintStream;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Scanner;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;

/**
 * The timed program in Java. It answers on standard input as package turn describes. Its adapter is made of the classes
 * in test/java/adapter, which stand in for Interlok's.
 */
public class Timed {
  public static void main(String[] args) throws Exception {
    PrintStream answers = System.out;
    System.setOut(System.err);

    UnifiedBootstrap boot = new UnifiedBootstrap();
    boot.createAdapter();
    boot.start();

    ExecutorService threads = Executors.newCachedThreadPool();
    for (Scanner in = new Scanner(System.in); ; ) {
      String work = in.next();
      int callers = in.nextInt();
      int size = in.nextInt();
      long duration = in.nextLong();
      String prefix = in.next();

      List<Caller> all = new ArrayList<>();
      boolean hasPayload = work.equals("payload");
      String content = "x".repeat(hasPayload ? size : 230);
      for (int i = 0; i < callers; i++) all.add(new Caller(prefix + "-" + i, hasPayload ? 1 : size, content, duration));
      answers.println("ready");

      in.next();
      try {
        long began = System.nanoTime();
        List<Long> times = new ArrayList<>();
        for (Future<List<Long>> some : threads.invokeAll(all)) times.addAll(some.get());
        long took = System.nanoTime() - began;

        Collections.sort(times);
        answers.println("done " + times.size() + " " + took + " " + times.get(times.size() * 99 / 100) + " 0");
      } catch (Exception e) {
        answers.println(e);
      }
    }
  }

  /** Passes messages through a workflow of its own, and returns their times. */
  record Caller(String prefix, int publishes, String content, long duration) implements Callable<List<Long>> {
    public List<Long> call() {
      Sender sender = new Sender();
      WorkflowImp workflow = new WorkflowImp("orders", new Repeater(sender, publishes - 1), sender);
      List<Long> times = new ArrayList<>();

      long end = System.nanoTime() + duration;
      do {
        long started = System.nanoTime();
        AdaptrisMessage message = new DefaultAdaptrisMessageImp(content);
        message.addMetadata("name", prefix + "-" + times.size());
        workflow.onAdaptrisMessage(message);
        times.add(System.nanoTime() - started);
      } while (System.nanoTime() < end);

      if (sender.sent != times.size() * publishes) {
        throw new IllegalStateException(times.size() + " messages were published " + sender.sent + " times");
      }
      return times;
    }
  }

  static class Repeater implements Service {
    final Sender sender;
    final int times;

    Repeater(Sender sender, int times) {
      this.sender = sender;
      this.times = times;
    }

    public String getUniqueId() {
      return "pack";
    }

    public void doService(AdaptrisMessage message) throws Exception {
      for (int i = 0; i < times; i++) sender.produce(message);
    }
  }

  static class Sender implements AdaptrisMessageProducer {
    int sent;

    public String getUniqueId() {
      return "send";
    }

    public void produce(AdaptrisMessage message) throws Exception {
      sent++;
    }

    public AdaptrisMessage request(AdaptrisMessage message) throws Exception {
      produce(message);
      return message;
    }
  }
}
