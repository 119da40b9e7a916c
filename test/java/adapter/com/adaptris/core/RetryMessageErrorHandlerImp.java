package com.adaptris.core;

import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;

/** Submits a bad message again on another thread, and in the end passes it to a service. */
public class RetryMessageErrorHandlerImp {
  public int limit = 1; // of retries
  public Service service;
  private final Workflow workflow;
  private final Queue<Thread> retries = new ConcurrentLinkedQueue<>();

  public RetryMessageErrorHandlerImp(Workflow workflow) {
    this.workflow = workflow;
  }

  public void handleProcessingException(AdaptrisMessage msg) {
    if (shouldFail(msg)) failMessage(msg);
    else scheduleNextRun(msg);
  }

  private boolean shouldFail(AdaptrisMessage msg) {
    int count = (Integer) msg.getObjectHeaders().getOrDefault("autoRetryCount", 0);
    msg.getObjectHeaders().put("autoRetryCount", count + 1);
    return count >= limit;
  }

  protected void scheduleNextRun(AdaptrisMessage msg) {
    Thread retry = new Thread(() -> workflow.onAdaptrisMessage(msg));
    retries.add(retry);
    retry.start();
  }

  /** Returns when no retry is under way. Interlok has no such method. */
  public void awaitRetries() {
    try {
      for (Thread retry = retries.poll(); retry != null; retry = retries.poll()) retry.join();
    } catch (InterruptedException e) {
      throw new IllegalStateException(e);
    }
  }

  protected void failMessage(AdaptrisMessage msg) {
    try {
      if (service != null) service.doService(msg);
    } catch (Exception e) {
      throw new IllegalStateException(e);
    }
  }
}
