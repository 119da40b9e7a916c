package com.adaptris.profiler.client;

import java.util.List;

public interface ClientPlugin {
  List<EventReceiver> getReceivers();
}
