package com.adaptris.core;

public abstract class AdaptrisMessageConsumerImp extends Component {
  private final WorkflowImp workflow;

  protected AdaptrisMessageConsumerImp(WorkflowImp workflow) {
    this.workflow = workflow;
    workflow.consumer = this;
  }

  public WorkflowImp retrieveAdaptrisMessageListener() {
    return workflow;
  }
}
