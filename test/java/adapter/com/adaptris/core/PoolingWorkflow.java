package com.adaptris.core;

import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;

/**
 * A workflow with two workers. As in Interlok, a busy worker cannot finish while the workflow is being stopped, because
 * the stopping thread holds a lock that the worker needs.
 */
public class PoolingWorkflow extends WorkflowImp {
  public final Semaphore workers = new Semaphore(2);
  public boolean isInterlok3;
  private final ExecutorService threads =
      Executors.newCachedThreadPool(task -> new Thread(AdaptrisPollingConsumer.POLLERS, task));

  public PoolingWorkflow(String id, Service services, AdaptrisMessageProducer producer) {
    super(id, services, producer);
  }

  @Override
  public void onAdaptrisMessage(AdaptrisMessage msg) {
    onMessage(msg);
  }

  private void onMessage(AdaptrisMessage msg) {
    try {
      workers.acquire();
    } catch (InterruptedException e) {
      handleBadMessage(msg);
      return;
    }

    Runnable work = () -> {
      handleMessage(msg);
      workers.release();
    };
    Callable<Object> callable = Executors.callable(work);
    if (isInterlok3) threads.execute(work);
    else threads.submit(callable);
  }

  @Override
  public void stop() {
    super.stop();
    threads.shutdownNow(); // Interlok waits for a minute before this.
  }

  /** Returns when the workers of a stopped pool have ended. Interlok has no such method. */
  public void awaitWorkers() throws InterruptedException {
    threads.awaitTermination(1, TimeUnit.MINUTES);
  }
}
