package com.adaptris.core;

public class Adapter {
  public void init() {}

  public void start() {
    if (Boolean.getBoolean("port.taken")) throw new IllegalStateException("the port is taken");
  }

  public void stop() {}

  public void close() {}
}
