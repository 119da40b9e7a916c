package com.adaptris.failover.plugin;

import com.adaptris.core.AdaptrisMessage;
import com.adaptris.core.Workflow;
import org.aspectj.lang.ProceedingJoinPoint;
import org.aspectj.lang.annotation.AfterReturning;
import org.aspectj.lang.annotation.Around;
import org.aspectj.lang.annotation.Aspect;
import org.aspectj.lang.annotation.Before;

/**
 * Reports the steps of Interlok's messages, and has each producer wait until the slaves know that it begins.
 *
 * <p>Woven are only methods that Interlok 3.0.6 to 5 have in common, and only where they run, so it does not matter who calls them.
 */
@Aspect
public class MessageAspect {
  private static final String MESSAGE = "com.adaptris.core.AdaptrisMessage";
  private static final String PRODUCERS = "!within(com.adaptris.core.NullMessageProducer) && this(p) && args(m, ..) && execution(";

  private final Instance instance = Instance.get();
  private final ThreadLocal<Run> current = new ThreadLocal<>(); // what a service or a producer has on this thread
  private final ThreadLocal<Object> publishing = new ThreadLocal<>(); // that producer

  // The adapter

  @Before("staticinitialization(com.adaptris.core.WorkflowImp)")
  public void woven() {
    Instance.woven = true;
  }

  @Around("execution(void com.adaptris.failover.plugin.Weaving.Probe.run())")
  public Object probe(ProceedingJoinPoint call) throws Throwable {
    return call.proceed();
  }

  /** Everything is loaded by now, and no connection is open. The adapter has a time limit for its own start, so the wait is before that. */
  @Before("execution(void com.adaptris.core.management.UnifiedBootstrap.start()) || execution(void com.adaptris.core.Adapter.init())")
  public void begin() {
    instance.begin();
  }

  /** Java ends as soon as Interlok's shutdown hook has closed the adapter, and the messages that ended last would stay in flight. */
  @AfterReturning("execution(void com.adaptris.core.Adapter.close())")
  public void closed() {
    instance.flush();
  }

  // Workflows

  @AfterReturning("execution(* com.adaptris.core.jms.MetadataHandler.moveMetadata(*, " + MESSAGE + ")) && args(jms, m)")
  public void receive(Object jms, AdaptrisMessage m) {
    Names.received(jms, m);
  }

  @Before("execution(void com.adaptris.core.WorkflowImp.workflowStart(" + MESSAGE + ")) && this(w) && args(m)")
  public void begin(Workflow w, AdaptrisMessage m) {
    Run r = Run.of(m);
    boolean first = r == null || !r.waits();
    if (first) {
      String workflow = w.obtainWorkflowId();
      r = new Run(workflow + "/" + Names.message(workflow, m), workflow, null); // what one workflow has published can come in at another
      r.attach(m);
    }
    r.begin();
    instance.start(r, first);
  }

  @Before("execution(void com.adaptris.core.WorkflowImp.handleBadMessage(" + MESSAGE + ")) && args(m)")
  public void fail(AdaptrisMessage m) {
    Run r = Run.of(m);
    if (r != null) r.failure = String.valueOf(m.getObjectMetadata().get("java.lang.Exception"));
  }

  @Before("execution(void com.adaptris.core.RetryMessageErrorHandlerImp.scheduleNextRun(" + MESSAGE + ")) && args(m)")
  public void retry(AdaptrisMessage m) {
    Run r = Run.of(m);
    if (r != null && !r.ended) r.retry();
  }

  /** A message that waits for its next attempt is given up when the adapter stops. */
  @Before("execution(void com.adaptris.core.RetryMessageErrorHandlerImp.failMessage(" + MESSAGE + ")) && args(m)")
  public void giveUp(AdaptrisMessage m) {
    Run r = Run.of(m);
    if (r != null && r.giveUp()) end(r);
  }

  @AfterReturning("execution(void com.adaptris.core.WorkflowImp.workflowEnd(" + MESSAGE + ", " + MESSAGE + ")) && args(in, out)")
  public void end(AdaptrisMessage in, AdaptrisMessage out) {
    Run r = Run.of(in);
    if (r != null && r.over()) end(r);
  }

  private void end(Run r) {
    r.ended = true;
    instance.report(r, "workflow", r.workflow, r.failure == null ? "completed" : "failed", r.failure);
  }

  // Services and producers

  /** A part is a message of its own, since others may be out when it is not. Splitters make their parts one after the other, also for a pool. */
  @AfterReturning("execution(void com.adaptris.core.services.splitter.MessageSplitterImp.copyMetadata(" + MESSAGE + ", " + MESSAGE + ")) && args(m, part)")
  public void split(AdaptrisMessage m, AdaptrisMessage part) {
    Run r = find(m);
    if (r != null) (r.ordered() ? r.part() : r).attach(part);
  }

  @Around("execution(void com.adaptris.core.Service+.doService(" + MESSAGE + ")) && this(s) && args(m)")
  public Object serve(ProceedingJoinPoint call, Object s, AdaptrisMessage m) throws Throwable {
    Run r = enter(m);
    if (r == null) return call.proceed();
    String step = Names.step(s);
    instance.report(r, "service", step, "started", null);
    return proceed(call, r, m, "service", step);
  }

  @Around(PRODUCERS + "void com.adaptris.core.AdaptrisMessageProducer+.produce(" + MESSAGE + ", ..))")
  public Object produce(ProceedingJoinPoint call, Object p, AdaptrisMessage m) throws Throwable {
    return publish(call, p, m, false);
  }

  /** A request that was sent before is sent again: its reply is not known. */
  @Around(PRODUCERS + MESSAGE + " com.adaptris.core.AdaptrisMessageProducer+.request(" + MESSAGE + ", ..))")
  public Object request(ProceedingJoinPoint call, Object p, AdaptrisMessage m) throws Throwable {
    return publish(call, p, m, true);
  }

  private Object publish(ProceedingJoinPoint call, Object p, AdaptrisMessage m, boolean replies) throws Throwable {
    Object outer = publishing.get();
    Run r = outer == p ? null : enter(m); // one method of a producer may call another one
    if (r == null) return call.proceed(); // or it is an event of Interlok itself, or an error handler sends it
    String step = r.publish(Names.step(p), Run.of(m) == r && r.ordered());
    boolean out = !replies && r.out.contains(step) || !instance.fence(r, step) && !replies;
    if (out) {
      Instance.log(r.id + " is out already: " + step + " does not publish it again");
      leave(r, null);
      return null;
    }
    boolean interrupted = Thread.interrupted(); // else a file would be left empty, and the message passed for bad
    publishing.set(p);
    try {
      return proceed(call, r, m, "producer", step);
    } finally {
      publishing.set(outer);
      if (interrupted) Thread.currentThread().interrupt();
    }
  }

  private Object proceed(ProceedingJoinPoint call, Run r, AdaptrisMessage m, String kind, String step) throws Throwable {
    Run outer = current.get();
    String around = r.service;
    boolean attached = Run.of(m) == r;
    boolean ordered = r.ordered();
    current.set(r);
    if (ordered) r.service = step;
    Throwable failure = null;
    try {
      return call.proceed();
    } catch (Throwable e) {
      failure = e;
      throw e;
    } finally {
      current.set(outer);
      if (ordered) r.service = around;
      if (attached) r.attach(m); // a service may have replaced the object metadata
      instance.report(r, kind, step, failure == null ? "completed" : "failed", failure == null ? null : failure.toString());
      leave(r, failure);
    }
  }

  /** Returns the run that a message belongs to. It returns null if there is none, or if an error handler has the message. */
  private Run find(AdaptrisMessage m) {
    Run r = Run.of(m);
    while (r != null && r.ended) r = r.whole;
    if (r == null) r = current.get(); // a service may have made a new message
    return r == null || r.failure != null ? null : r;
  }

  /** Begins a step. A part begins and ends with its outermost step. */
  private Run enter(AdaptrisMessage m) {
    Run r = find(m);
    if (r != null && r.enter() && r.whole != null) instance.start(r, true);
    return r;
  }

  private void leave(Run r, Throwable failure) {
    if (!r.leave() || r.whole == null) return;
    r.failure = failure == null ? null : failure.toString();
    end(r);
  }
}
