package com.adaptris.failover.plugin;

import com.adaptris.core.AdaptrisMessage;
import java.util.Collections;
import java.util.HashMap;
import java.util.Map;
import java.util.Set;

/**
 * A message on its way through a workflow, or a part that a splitter made of it.
 *
 * <p>A message has its run in its object metadata, which Interlok copies to clones and sends nowhere. Interlok's id of the message would not do:
 * JMS carries it along, so several workflows can have it at once.
 */
final class Run {
  private static final String KEY = "interlok.ha.run";
  /** How many publishes of one producer are told apart. Those that follow are repeated by a successor. */
  private static final int NUMBERED = 30;
  /** How many publishes of one message are. interlok-ha keeps 224 fenced steps of a message. */
  private static final int NAMED = 200;

  final String id; // by which interlok-ha knows it
  final String workflow;
  final Run whole; // null: this is no part
  final Set<String> out; // what a predecessor is known to have published
  volatile boolean done; // before it came again
  volatile boolean ended; // whether its end has been reported
  volatile String failure; // of this attempt; from then on the error handler has the message
  volatile String service; // the innermost step on the owner's thread

  // The fields below are guarded by this.
  private final Map<String, Integer> published = new HashMap<>(); // how often, by producer
  private final Map<String, Integer> parts = new HashMap<>(); // how many, by splitter
  private int named; // publishes that have a name of their own
  private int attempts; // that have begun and not ended; the next one may begin before the failed one has ended
  private boolean waits; // for Interlok's error handler to submit it once more
  private int depth; // how many services and producers have it now
  private Thread owner; // of the outermost of those

  Run(String id, String workflow, Run whole) {
    this.id = Names.fit(id);
    this.workflow = Names.fit(workflow);
    this.whole = whole;
    Set<String> left = Instance.get().left(this.id);
    this.out = left == null ? Collections.<String>emptySet() : left;
  }

  /** Returns the run that was attached to a message, or null. */
  static Run of(AdaptrisMessage m) {
    return m == null ? null : (Run) m.getObjectMetadata().get(KEY);
  }

  @SuppressWarnings("unchecked")
  void attach(AdaptrisMessage m) {
    if (of(m) != this) m.getObjectMetadata().put(KEY, this);
  }

  /** Reports whether this message, or one that it is a part of, was done before it came again. */
  boolean wasDone() {
    return done || whole != null && whole.wasDone();
  }

  // Attempts

  synchronized void begin() {
    attempts++;
    waits = false;
    failure = null;
    published.clear();
    parts.clear();
    named = 0;
  }

  synchronized boolean waits() {
    return waits;
  }

  synchronized void retry() {
    waits = true;
  }

  /** Ends an attempt, and reports whether that ends the message. */
  synchronized boolean over() {
    return --attempts == 0 && !waits;
  }

  /** Cancels the next attempt, and reports whether that ends the message. */
  synchronized boolean giveUp() {
    boolean waited = waits;
    waits = false;
    return waited && attempts == 0;
  }

  // Steps

  /** Begins a step, and reports whether it is the outermost one. */
  synchronized boolean enter() {
    if (depth == 0) owner = Thread.currentThread();
    return depth++ == 0;
  }

  /** Ends a step, and reports whether it was the outermost one. */
  synchronized boolean leave() {
    return --depth == 0;
  }

  /** Reports whether this is the owner's thread. Only there do steps come in the same order when the workflow is repeated. */
  synchronized boolean ordered() {
    return depth > 0 && owner == Thread.currentThread();
  }

  /** Returns the next part that the running splitter makes. */
  synchronized Run part() {
    return new Run(id + "/" + service + ":" + parts.merge(service, 1, Integer::sum), workflow, this);
  }

  /** Names a publish so that it has the same name when the workflow is repeated. A name with a star never counts as known to be out. */
  synchronized String publish(String producer, boolean ordered) {
    int n = ordered ? published.merge(producer, 1, Integer::sum) : NUMBERED + 1;
    if (n > NUMBERED || named == NAMED) return producer + "*";
    named++;
    return n == 1 ? producer : producer + "#" + n;
  }
}
