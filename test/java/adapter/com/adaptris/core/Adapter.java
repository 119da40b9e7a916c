package com.adaptris.core;

public class Adapter {
  public final Channel channel = new Channel();

  /** The adapter stands in for its list of channels. */
  public Adapter getChannelList() {
    return this;
  }

  public java.util.List<Channel> getChannels() {
    return java.util.Collections.singletonList(channel);
  }

  public void init() {}

  public void start() {
    if (Boolean.getBoolean("port.taken")) throw new IllegalStateException("the port is taken");
  }

  public void stop() {}

  public void close() {}
}
