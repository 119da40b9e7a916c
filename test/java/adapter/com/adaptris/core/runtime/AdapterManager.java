package com.adaptris.core.runtime;

import com.adaptris.core.management.UnifiedBootstrap;
import java.io.File;
import java.util.concurrent.TimeoutException;

public class AdapterManager {
  /** With the property hangs.until, the start times out when that file appears. */
  public void requestStart(long timeout) throws Exception {
    UnifiedBootstrap.adapter.init();
    String file = System.getProperty("hangs.until");
    if (file != null) {
      while (!new File(file).exists()) Thread.sleep(20);
      throw new TimeoutException();
    }
    UnifiedBootstrap.adapter.start();
  }
}
