package com.adaptris.core;

public interface Workflow {
  String obtainWorkflowId();

  void onAdaptrisMessage(AdaptrisMessage msg);
}
