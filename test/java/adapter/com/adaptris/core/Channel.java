package com.adaptris.core;

public class Channel {
  public void start() {
    throw new IllegalStateException("the port is taken");
  }
}
