package com.adaptris.core;

import java.util.ArrayList;
import java.util.List;

/** Calls what a message goes through in the order in which Interlok's workflows do. */
public class WorkflowImp extends Component implements Workflow {
  private final String id;
  private final Service services;
  private final AdaptrisMessageProducer producer;
  private final List<Object> interceptors = new ArrayList<>();
  private int arrivals;
  Channel channel;
  public AdaptrisMessageConsumerImp consumer; // null if a test passes the messages in itself
  public volatile Runnable afterFailure = () -> {}; // It stands for the produce-exception-handler.
  public int unavailableAt; // the arrival at which the channel is not available, counted from 1
  public final RetryMessageErrorHandlerImp handler = new RetryMessageErrorHandlerImp(this);

  public WorkflowImp(String id, Service services, AdaptrisMessageProducer producer) {
    this.id = id;
    this.services = services;
    this.producer = producer;
  }

  public String obtainWorkflowId() {
    return id;
  }

  public synchronized void onAdaptrisMessage(AdaptrisMessage msg) {
    if (++arrivals == unavailableAt) {
      handleBadMessage(msg);
      return;
    }
    handleMessage(msg);
  }

  protected void handleMessage(AdaptrisMessage msg) {
    workflowStart(msg);
    AdaptrisMessage wip = msg;
    try {
      wip = (AdaptrisMessage) msg.clone();
      services.doService(wip);
      doProduce(wip);
      ListenerCallbackHelper.handleSuccessCallback(wip);
    } catch (Exception e) {
      msg.getObjectHeaders().put("java.lang.Exception", e);
      handleBadMessage(msg);
      afterFailure.run();
    }
    workflowEnd(msg, wip);
  }

  private synchronized void doProduce(AdaptrisMessage msg) throws Exception {
    producer.produce(msg);
  }

  public AdaptrisMessageConsumerImp getConsumer() {
    return consumer;
  }

  public List<Object> getInterceptors() {
    return interceptors;
  }

  public Channel obtainChannel() {
    return channel;
  }

  @Override
  public void start() {
    consumer.requestStart();
  }

  @Override
  public void stop() {
    consumer.requestStop();
  }

  // Interlok declares these two methods in this class, and the aspects look for them here.

  @Override
  public void requestStop() {
    super.requestStop();
  }

  @Override
  public void requestClose() {
    super.requestClose();
  }

  public void handleBadMessage(AdaptrisMessage msg) {
    try {
      handler.handleProcessingException(msg);
    } catch (IllegalStateException e) {
      System.err.println("the workflow only logs a failure of its error handler: " + e);
    }
  }

  protected void workflowStart(AdaptrisMessage msg) {}

  protected void workflowEnd(AdaptrisMessage input, AdaptrisMessage output) {
    for (Object interceptor : interceptors) {
      if (interceptor instanceof Runnable) ((Runnable) interceptor).run();
    }
  }
}
