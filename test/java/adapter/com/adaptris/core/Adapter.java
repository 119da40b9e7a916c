package com.adaptris.core;

import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;

/** Starts and stops its channels one after the other, on the caller's thread. */
public class Adapter extends Component {
  private final List<Channel> channels = new CopyOnWriteArrayList<>();

  public Channel addChannel() {
    Channel channel = new Channel();
    channels.add(channel);
    return channel;
  }

  /** The adapter stands in for its list of channels. */
  public Adapter getChannelList() {
    return this;
  }

  public List<Channel> getChannels() {
    return channels;
  }

  @Override
  public void init() {
    while (System.getProperty("hangs.until") != null) java.util.concurrent.locks.LockSupport.park();
  }

  @Override
  public void start() {
    if (Boolean.getBoolean("port.taken")) throw new IllegalStateException("the port is taken");
    channels.forEach(Channel::requestStart);
  }

  @Override
  public void stop() {
    channels.forEach(Channel::requestStop);
  }

  @Override
  public void close() {
    channels.forEach(Channel::requestClose);
  }
}
