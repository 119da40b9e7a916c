package com.adaptris.core.management;

import com.adaptris.core.runtime.AdapterManager;

/** Imitates Interlok's shutdown hook with a time limit of zero, so it forces the adapter to close at once. */
public class ShutdownHandler extends Thread {
  @Override
  public void run() {
    new AdapterManager().forceClose();
  }
}
