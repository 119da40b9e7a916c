package com.adaptris.core;

/** Changes its state as Interlok's components do: under its own lock, and only after the transition has returned. */
public abstract class Component implements StateManagedComponent {
  private static class StartedState {}

  private volatile Object state = "closed";

  public Object retrieveComponentState() {
    return state;
  }

  public boolean isStarted() {
    return state instanceof StartedState;
  }

  public void init() {}

  public abstract void start();

  public abstract void stop();

  public void close() {}

  public synchronized void requestStart() {
    if (isStarted()) return;
    if (state.equals("closed")) init();
    start();
    state = new StartedState();
  }

  @Override
  public void requestStop() {
    stopIfStarted();
  }

  /** As in Interlok, closing a started component stops it without a call of its requestStop. */
  public void requestClose() {
    if (state.equals("closed")) return;
    synchronized (this) {
      stopIfStarted();
      close();
      state = "closed";
    }
  }

  private void stopIfStarted() {
    if (!isStarted()) return;
    synchronized (this) {
      stop();
      state = "stopped";
    }
  }
}
