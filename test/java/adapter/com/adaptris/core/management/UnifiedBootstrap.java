package com.adaptris.core.management;

import com.adaptris.core.Adapter;
import com.adaptris.core.AdapterXStreamMarshallerFactory;
import com.adaptris.core.runtime.AdapterManager;
import java.util.concurrent.TimeoutException;

public class UnifiedBootstrap {
  public static final Adapter adapter = new Adapter();

  public void createAdapter() throws Exception {
    AdapterXStreamMarshallerFactory.readXStreamConfigProperties();
    String handler = System.getProperty("handler");
    if (handler != null && !new AdapterXStreamMarshallerFactory().configureXStream().handlers.contains(handler)) {
      throw new IllegalStateException("cannot read", new ClassNotFoundException(handler));
    }
  }

  public void start() throws Exception {
    try {
      new AdapterManager().requestStart(Long.getLong("operationTimeout", 120_000));
    } catch (TimeoutException e) {
      Thread.currentThread().join(); // closing the adapter waits for its start
    }
  }
}
