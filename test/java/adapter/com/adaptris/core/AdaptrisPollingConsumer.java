package com.adaptris.core;

/** Polls once after each start, on a thread of its own. A stop interrupts that thread, and then waits for it. */
public abstract class AdaptrisPollingConsumer extends AdaptrisMessageConsumerImp {
  public static final ThreadGroup POLLERS = new ThreadGroup("pollers");

  private volatile Thread poller;

  protected AdaptrisPollingConsumer(WorkflowImp workflow) {
    super(workflow);
  }

  /** The consumer stands in for its poller. */
  public Object getPoller() {
    return this;
  }

  protected abstract int processMessages();

  public final boolean continueProcessingMessages(int count) {
    return true;
  }

  @Override
  public void start() {
    poller = new Thread(POLLERS, this::processMessages);
    poller.start();
  }

  @Override
  public void stop() {
    poller.interrupt();
    awaitPoll();
  }

  /** Polls once more on the caller's thread, and returns the number of messages. Interlok has no such method. */
  public int pollNow() {
    return processMessages();
  }

  /** Returns when the poll has ended. Interlok has no such method. */
  public void awaitPoll() {
    try {
      poller.join();
    } catch (InterruptedException e) {
      // The poller has stopped its own consumer. Interlok drops this interrupt too.
    }
  }
}
