import com.adaptris.core.Adapter;
import com.adaptris.core.AdaptrisMessage;
import com.adaptris.core.Channel;
import com.adaptris.core.ConnectionErrorHandler;
import com.adaptris.core.WorkflowImp;
import com.adaptris.core.fs.FsConsumerImpl;
import com.adaptris.core.fs.NonDeletingFsConsumer;
import com.adaptris.core.lms.LargeFsConsumer;
import com.adaptris.core.management.UnifiedBootstrap;
import com.adaptris.core.runtime.AdapterManager;
import java.io.File;
import java.nio.file.Files;
import java.nio.file.Paths;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;

/**
 * FileStop FOLDER: an adapter whose channels are stopped in different ways while they have their first file. Each case
 * reads the folder FOLDER/in/CASE, and has a producer of that name.
 */
public class FileStop {
  static final Adapter adapter = UnifiedBootstrap.adapter;

  public static void main(String[] args) throws Exception {
    Main.folder = Paths.get(args[0]);
    Main.boot();

    plannedStops();
    lostConnections();
    repeatedRestarts();
    errorHandlers();
    ownErrors();
    adapterStops();
  }

  static void plannedStops() throws Exception {
    Feed feed = new Feed("workflow").start();
    feed.finishDuring(feed.workflow::requestStop);

    feed = new Feed("channel").start();
    feed.finishDuring(feed.channel::requestClose);

    feed = new Feed("consumer").start();
    feed.finishDuring(feed.workflow.consumer::requestStop);

    feed = new Feed("daily");
    new NonDeletingFsConsumer(feed.folder, feed.workflow).processed.add(new File(feed.folder, "2"));
    feed.start().finishDuring(feed.channel::requestStop);
    feed.channel.requestStart();
    feed.finish();

    feed = new Feed("bad").start();
    feed.malformed = true;
    feed.finishDuring(feed.channel::requestStop);
  }

  static void lostConnections() {
    new Feed("lost").start().loseConnection();
    new Feed("nested").start().loseConnection();

    Feed large = new Feed("large");
    new LargeFsConsumer(large.folder, large.workflow);
    large.start().loseConnection();

    Feed kept = new Feed("non-deleting");
    new NonDeletingFsConsumer(kept.folder, kept.workflow);
    kept.start().loseConnection();
    kept.start().finish();

    Feed reading = new Feed("reading");
    new FsConsumerImpl(reading.folder, reading.workflow) {
      @Override
      protected AdaptrisMessage createAdaptrisMessage(File renamed) throws Exception {
        reading.doService(null);
        return super.createAdaptrisMessage(renamed);
      }
    };
    reading.start().loseConnection();

    Feed retried = new Feed("retried");
    retried.workflow.handler.limit = 1;
    retried.start().loseConnection();
    retried.released.countDown();
    retried.workflow.handler.awaitRetries();

    Feed storing = new Feed("storing").start();
    Feed handler = new Feed("handler");
    storing.workflow.handler.service = handler;
    storing.malformed = true;
    storing.released.countDown();
    handler.reached.acquireUninterruptibly();
    storing.loseConnection();

    new Feed("unavailable").start().stopUnavailable();
  }

  /** Another workflow of the channel keeps failing, and each of its errors restarts the channel. */
  static void repeatedRestarts() throws Exception {
    Feed neighbour = new Feed("neighbour");
    neighbour.keepsInterrupt = true;
    neighbour.workflow.handler.service = new Main.Step("stores") {
      @Override
      public void doService(AdaptrisMessage m) throws Exception {
        if (Thread.currentThread().isInterrupted()) throw new Exception("an interrupted thread cannot lock a file");
        Cases.to("neighbour").doService(m);
      }
    };

    neighbour.start().stopUnavailable();
    neighbour.start().stopUnavailable();
    neighbour.start().stopUnavailable();
  }

  /** An error handler gets an interrupted message only if its file is not read again. */
  static void errorHandlers() throws Exception {
    new Feed("handled").publishErrors().start().loseConnection();

    Feed replaced = new Feed("replaced").publishErrors().start();
    new File(replaced.folder, "1").createNewFile();
    replaced.loseConnection();

    Feed removed = new Feed("removed").publishErrors().start();
    new File(removed.folder, "1.wip").delete();
    removed.loseConnection();

    Feed overwritten = new Feed("overwritten").publishErrors();
    new NonDeletingFsConsumer(overwritten.folder, overwritten.workflow);
    overwritten.start();
    Files.write(overwritten.folder.toPath().resolve("1"), "newer".getBytes());
    overwritten.loseConnection();
  }

  static void ownErrors() throws Exception {
    Feed own = new Feed("own-error").start();
    own.malformed = true;
    own.workflow.afterFailure = () -> {
      new Thread(own::loseConnection).start();
      while (!Thread.currentThread().isInterrupted()) Main.sleep(5);
    };
    own.finish();

    Feed self = new Feed("own-thread").start();
    self.malformed = true;
    self.beforeFailure = self::loseConnection;
    self.finish();

    // This file breaks the connection at each attempt, and the connection's handler notices that first.
    Feed poison = new Feed("poison");
    poison.malformed = true;
    poison.start().loseConnection();
    poison.start().loseConnection();
    poison.start().finishDuring(poison::loseConnection);
  }

  static void adapterStops() throws Exception {
    // The later channel must begin no file while the stop waits for the earlier one.
    Feed earlier = new Feed("earlier").start();
    Feed later = new Feed("later").start();
    Thread stop = untilItWaits(adapter::requestStop);
    later.finish();
    earlier.finish();
    stop.join();

    restartEmpty();
    new Feed("forced").start();
    new AdapterManager().forceClose();

    restartEmpty();
    new Feed("shutdown").start();
    Runtime.getRuntime().addShutdownHook(new Thread(() -> {
      untilItWaits(adapter::requestClose);
      new AdapterManager().forceClose();
    }));
    System.exit(0);
  }

  static void restartEmpty() {
    adapter.getChannels().clear();
    adapter.requestStart();
  }

  /** Runs a stop on another thread, and returns when that waits or has ended. */
  static Thread untilItWaits(Runnable stop) {
    Thread thread = new Thread(stop);
    thread.start();
    while (thread.isAlive() && thread.getState() != Thread.State.TIMED_WAITING) Main.sleep(5);
    return thread;
  }

  /** A channel with one file consumer, and the service in which its messages wait. */
  static class Feed extends Main.Step {
    final Semaphore reached = new Semaphore(0);
    final CountDownLatch released = new CountDownLatch(1);
    final Channel channel = adapter.addChannel();
    final WorkflowImp workflow;
    final File folder;
    volatile boolean malformed;
    volatile boolean keepsInterrupt; // The thread stays interrupted, as it does in a blocking HTTP call.
    volatile Runnable beforeFailure = () -> {};

    Feed(String name) {
      super("waits");
      folder = Main.folder.resolve("in").resolve(name).toFile();
      workflow = Cases.workflow(name, this, Cases.to(name));
      workflow.handler.limit = 0;
      new FsConsumerImpl(folder, workflow);
      channel.add(workflow);
    }

    @Override
    public void doService(AdaptrisMessage m) throws Exception {
      reached.release();
      try {
        if (!released.await(20, TimeUnit.SECONDS)) System.err.println("a stop has waited in vain for " + folder);
      } catch (InterruptedException e) {
        if (keepsInterrupt) Thread.currentThread().interrupt();
        throw e;
      }
      if (!malformed) return;

      beforeFailure.run();
      throw new Exception("the file is malformed");
    }

    Feed publishErrors() {
      workflow.handler.service = Cases.to(folder.getName());
      return this;
    }

    Feed start() {
      channel.requestStart();
      reached.acquireUninterruptibly();
      return this;
    }

    void finish() {
      released.countDown();
      ((FsConsumerImpl) workflow.consumer).awaitPoll();
    }

    void finishDuring(Runnable stop) throws InterruptedException {
      Thread thread = untilItWaits(stop);
      finish();
      thread.join();
    }

    /** Stops the channel as its restart after a producer's error does. */
    void stopUnavailable() {
      channel.available = false;
      channel.requestStop();
    }

    void loseConnection() {
      new ConnectionErrorHandler(channel, false).handleConnectionException();
    }
  }
}
