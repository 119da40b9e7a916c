import com.adaptris.core.AdaptrisMessage;
import com.adaptris.core.WorkflowImp;
import com.adaptris.core.fs.FsConsumerImpl;
import java.nio.file.Paths;
import java.util.concurrent.CountDownLatch;

/** FileStop FOLDER CASE: an adapter that is stopped while it has the first file of FOLDER/in. */
public class FileStop {
  public static void main(String[] args) throws Exception {
    Main.folder = Paths.get(args[0]);
    Main.boot();
    CountDownLatch reached = new CountDownLatch(1);
    CountDownLatch released = new CountDownLatch(1);
    WorkflowImp workflow = Cases.workflow("files", new Main.Step("waits") {
      @Override
      public void doService(AdaptrisMessage m) throws Exception {
        reached.countDown();
        released.await();
        if (args[1].equals("bad")) throw new Exception("the file is malformed");
      }
    }, Cases.to("shop"));
    workflow.handler.limit = 0;
    new FsConsumerImpl(Main.folder.resolve("in").toFile(), workflow).start();
    reached.await();
    if (args[1].equals("forced")) {
      Runtime.getRuntime().addShutdownHook(new Thread(() -> {
        Main.awaitFile("stopping");
        workflow.interruptConsumer(); // as Interlok does after its operationTimeout
      }));
    } else {
      Thread stop = new Thread(workflow::requestStop);
      stop.start();
      while (stop.getState() == Thread.State.RUNNABLE) Main.sleep(5);
      released.countDown();
      stop.join();
    }
    System.exit(0);
  }
}
