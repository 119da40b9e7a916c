package com.adaptris.core.runtime;

import com.adaptris.core.AdaptrisPollingConsumer;
import com.adaptris.core.management.UnifiedBootstrap;
import java.io.File;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeoutException;

public class AdapterManager {
  /** Starts the adapter on another thread. With the property hangs.until, it times out when that file appears. */
  public void requestStart(long timeout) throws Exception {
    FutureTask<Void> start = new FutureTask<>(UnifiedBootstrap.adapter::requestStart, null);
    new Thread(start).start();

    String file = System.getProperty("hangs.until");
    if (file != null) {
      while (!new File(file).exists()) Thread.sleep(20);
      throw new TimeoutException();
    }

    try {
      start.get();
    } catch (ExecutionException e) {
      throw new IllegalStateException(e.getCause());
    }
  }

  /** Interlok's shutdown hook calls this method after its operationTimeout, and an operator can do so by JMX. */
  public void forceClose() {
    AdaptrisPollingConsumer.POLLERS.interrupt();
    UnifiedBootstrap.adapter.requestClose();
  }
}
