package com.adaptris.core.http.jetty;

import com.adaptris.core.Component;
import java.util.Collections;
import java.util.Set;

/** Imitates a server with one consumer. Its stop interrupts the threads that serve requests. */
public class JettyConnection extends Component {
  public final ThreadGroup threads = new ThreadGroup("jetty");
  private final BasicJettyConsumer consumer;

  public JettyConnection(BasicJettyConsumer consumer) {
    this.consumer = consumer;
  }

  public Set<BasicJettyConsumer> retrieveMessageConsumers() {
    return Collections.singleton(consumer);
  }

  @Override
  public void start() {}

  @Override
  public void stop() {
    stopConnection();
  }

  protected void stopConnection() {
    threads.interrupt();
  }
}
