package com.adaptris.core;

/** Makes up one message in each poll. */
public class PollingTrigger extends AdaptrisPollingConsumer {
  public PollingTrigger(WorkflowImp workflow) {
    super(workflow);
  }

  @Override
  protected int processMessages() {
    retrieveAdaptrisMessageListener().onAdaptrisMessage(new DefaultAdaptrisMessageImp("tick"));
    return 1;
  }
}
