package com.adaptris.core;

/** Calls what a message goes through in the order in which Interlok's workflows do. */
public class WorkflowImp implements Workflow {
  private final String id;
  private final Service services;
  private final AdaptrisMessageProducer producer;
  private int arrivals;
  public Thread consumer; // null unless it polls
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

  public void onAdaptrisMessage(AdaptrisMessage msg) {
    if (++arrivals == unavailableAt) {
      handleBadMessage(msg);
      return;
    }
    workflowStart(msg);
    AdaptrisMessage wip = msg;
    try {
      wip = (AdaptrisMessage) msg.clone();
      services.doService(wip);
      producer.produce(wip);
    } catch (Exception e) {
      msg.getObjectHeaders().put("java.lang.Exception", e);
      handleBadMessage(msg);
    }
    workflowEnd(msg, wip);
  }

  public Thread getConsumer() {
    return consumer;
  }

  public void requestStop() {
    interruptConsumer();
  }

  /** Interrupts the consumer, and waits for its end. Interlok has no method of this name. */
  public void interruptConsumer() {
    consumer.interrupt();
    try {
      consumer.join();
    } catch (InterruptedException e) {
      throw new IllegalStateException(e);
    }
  }

  public void handleBadMessage(AdaptrisMessage msg) {
    handler.handleProcessingException(msg);
  }

  protected void workflowStart(AdaptrisMessage msg) {}

  protected void workflowEnd(AdaptrisMessage input, AdaptrisMessage output) {}
}
