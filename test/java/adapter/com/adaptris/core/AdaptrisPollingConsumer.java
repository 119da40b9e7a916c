package com.adaptris.core;

/** Polls once after each start, on a thread of its own. A stop interrupts that thread, and then waits for it. */
public abstract class AdaptrisPollingConsumer extends Component {
  public static final ThreadGroup POLLERS = new ThreadGroup("pollers");

  private final WorkflowImp workflow;
  private volatile Thread poller;

  protected AdaptrisPollingConsumer(WorkflowImp workflow) {
    this.workflow = workflow;
    workflow.consumer = this;
  }

  public WorkflowImp retrieveAdaptrisMessageListener() {
    return workflow;
  }

  protected abstract void processMessages();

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

  /** Returns when the poll has ended. Interlok has no such method. */
  public void awaitPoll() {
    try {
      poller.join();
    } catch (InterruptedException e) {
      // The poller has stopped its own consumer. Interlok drops this interrupt too.
    }
  }
}
