package com.adaptris.core;

import java.util.ArrayList;
import java.util.List;

public class Channel extends Component {
  public volatile boolean brokerIsDown;
  public volatile boolean portIsTaken;
  public volatile boolean available = true;
  public Component consumeConnection; // It may be null.
  private final List<WorkflowImp> workflows = new ArrayList<>();

  public void add(WorkflowImp workflow) {
    workflows.add(workflow);
    workflow.channel = this;
  }

  public List<WorkflowImp> getWorkflowList() {
    return workflows;
  }

  public boolean isAvailable() {
    return available;
  }

  /** Tries to connect for as long as the broker is down. */
  @Override
  public void init() {
    while (brokerIsDown) java.util.concurrent.locks.LockSupport.parkNanos(10_000_000);
  }

  @Override
  public void start() {
    if (portIsTaken) throw new IllegalStateException("the port is taken");
    workflows.forEach(WorkflowImp::requestStart);
    if (consumeConnection != null) consumeConnection.requestStart();
    available = true;
  }

  /** Stops the consumers' connection and all consumers before any workflow, as Interlok 3.0.6 to 5 do. */
  @Override
  public void stop() {
    if (consumeConnection != null) consumeConnection.requestStop();
    for (WorkflowImp workflow : workflows) workflow.getConsumer().requestStop();
    workflows.forEach(WorkflowImp::requestStop);
  }

  @Override
  public void close() {
    workflows.forEach(WorkflowImp::requestClose);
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
}
