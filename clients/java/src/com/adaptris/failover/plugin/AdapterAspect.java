package com.adaptris.failover.plugin;

import org.aspectj.lang.ProceedingJoinPoint;
import org.aspectj.lang.annotation.AfterReturning;
import org.aspectj.lang.annotation.Around;
import org.aspectj.lang.annotation.Aspect;
import org.aspectj.lang.annotation.Before;

/** Makes the adapter wait until its instance is master, and passes its starts and stops to {@link Lifecycle}. */
@Aspect
public class AdapterAspect {
  private static final String ADAPTER = "execution(void com.adaptris.core.Adapter.";
  private static final String CHANNEL = "execution(void com.adaptris.core.Channel.";
  private static final String REGISTRY = "execution(* com.adaptris.core.runtime.AdapterRegistry.";

  @Before("staticinitialization(com.adaptris.core.WorkflowImp)")
  public void woven() {
    Instance.woven = true;
  }

  @Around("execution(void com.adaptris.failover.plugin.Weaving.Probe.run())")
  public Object probe(ProceedingJoinPoint call) throws Throwable {
    return call.proceed();
  }

  /**
   * Everything is loaded by now, and no connection is open. The adapter has a time limit for its own start, so the wait
   * is before that. By default Interlok only logs a failure of this method.
   */
  @Around("execution(void com.adaptris.core.management.UnifiedBootstrap.start())")
  public Object boot(ProceedingJoinPoint call) throws Throwable {
    try {
      return starting(call);
    } catch (Throwable e) {
      Lifecycle.exitFailed(e.toString());
      throw e;
    }
  }

  @Around(ADAPTER + "init())")
  public Object init(ProceedingJoinPoint call) throws Throwable {
    return starting(call);
  }

  @Around(ADAPTER + "start()) && this(adapter)")
  public Object start(ProceedingJoinPoint call, Object adapter) throws Throwable {
    Object result = starting(call);
    Lifecycle.started(adapter);
    return result;
  }

  @Around("(" + ADAPTER + "stop()) || " + ADAPTER + "close())) && this(adapter)")
  public Object stop(ProceedingJoinPoint call, Object adapter) throws Throwable {
    Lifecycle.changeBegins();
    try {
      Lifecycle.stopped(adapter);
      return call.proceed();
    } finally {
      Lifecycle.stopEnds();
      Lifecycle.changeEnds();
    }
  }

  /** A channel that starts on a thread of its own can fail while the adapter counts as started. */
  @Around("(" + CHANNEL + "init()) || " + CHANNEL + "start())) && this(channel)")
  public Object startChannel(ProceedingJoinPoint call, Object channel) throws Throwable {
    Lifecycle.channelBegins(channel);
    try {
      return call.proceed();
    } catch (Throwable e) {
      Lifecycle.channelFailed(channel);
      throw e;
    }
  }

  /** Reading a new configuration can take long, and no adapter works meanwhile. */
  @Around(REGISTRY + "reload*(..)) || " + REGISTRY + "createAdapter*(..))")
  public Object reload(ProceedingJoinPoint call) throws Throwable {
    Lifecycle.changeBegins();
    try {
      return call.proceed();
    } finally {
      Lifecycle.changeEnds();
    }
  }

  /** Java ends as soon as Interlok's shutdown hook has closed the adapter. */
  @AfterReturning(ADAPTER + "close())")
  public void closed() {
    Reports.flush();
  }

  private Object starting(ProceedingJoinPoint call) throws Throwable {
    Lifecycle.changeBegins();
    try {
      Lifecycle.begin();
      return call.proceed();
    } catch (Throwable e) {
      Lifecycle.failed(e);
      throw e;
    } finally {
      Lifecycle.changeEnds();
    }
  }
}
