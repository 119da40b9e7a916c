package com.adaptris.core.jms;

import com.adaptris.core.AdaptrisMessageConsumerImp;
import com.adaptris.core.Component;
import com.adaptris.core.DefaultAdaptrisMessageImp;
import com.adaptris.core.WorkflowImp;
import java.util.HashSet;
import java.util.Set;
import java.util.concurrent.atomic.AtomicInteger;

/**
 * Delivers the messages of an endless queue, until the connection or its consumer is stopped. In Interlok,
 * getVendorImplementation returns a separate object with the vendor-specific details of the broker. In this mock, it
 * returns the connection itself.
 */
public class JmsConnection extends Component {
  public final AtomicInteger delivered = new AtomicInteger();
  private final String id;
  private final String url;
  private final Set<AdaptrisMessageConsumerImp> consumers = new HashSet<>();
  private volatile boolean delivers;
  private Thread session;

  public JmsConnection(String id, String url) {
    this.id = id;
    this.url = url;
  }

  public String getUniqueId() {
    return id;
  }

  public Object getVendorImplementation() {
    return this;
  }

  public String retrieveBrokerDetailsForLogging() {
    return url;
  }

  public Set<AdaptrisMessageConsumerImp> retrieveMessageConsumers() {
    return consumers;
  }

  public void addConsumer(WorkflowImp workflow) {
    session = new Thread(() -> {
      while (delivers) workflow.onAdaptrisMessage(new DefaultAdaptrisMessageImp("m" + delivered.incrementAndGet()));
    });
    consumers.add(new AdaptrisMessageConsumerImp(workflow) {
      @Override
      public void start() {}

      @Override
      public void stop() {
        delivers = false;
      }
    });
  }

  @Override
  public void init() {
    initConnection();
  }

  protected void initConnection() {}

  @Override
  public void start() {
    delivers = true;
    session.start();
  }

  @Override
  public void stop() {
    stopConnection();
  }

  protected void stopConnection() {
    delivers = false;
  }
}
