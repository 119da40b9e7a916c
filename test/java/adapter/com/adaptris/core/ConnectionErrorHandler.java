package com.adaptris.core;

/** Stops and closes a channel on the thread that has noticed the loss of its connection, and may start it again. */
public class ConnectionErrorHandler {
  private final Channel channel;
  private final boolean restarts;

  public ConnectionErrorHandler(Channel channel, boolean restarts) {
    this.channel = channel;
    this.restarts = restarts;
  }

  public void handleConnectionException() {
    boolean wasStarted = channel.isStarted();
    channel.requestStop();
    channel.requestClose();
    if (restarts && wasStarted) channel.requestStart();
  }
}
