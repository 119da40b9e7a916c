package com.adaptris.core.management;

import com.adaptris.core.Adapter;
import com.adaptris.core.AdapterXStreamMarshallerFactory;

public class UnifiedBootstrap {
  public static final Adapter adapter = new Adapter();

  public void createAdapter() throws Exception {
    AdapterXStreamMarshallerFactory.readXStreamConfigProperties();
  }

  public void start() {
    adapter.init();
    adapter.start();
  }
}
