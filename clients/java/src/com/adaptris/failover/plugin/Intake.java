package com.adaptris.failover.plugin;

import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;

/** Lists the work that one consumer's inputs cause, and decides whether that consumer may begin another input. */
final class Intake {
  /** So many restarts of its channel may have one file read again. */
  private static final int MAX_INTERRUPTIONS = 2;
  /** The restarts are counted for so many of the latest files. */
  private static final int COUNTED_FILES = 1000;

  private static final Attachments<Intake> BY_CONSUMER = new Attachments<>(); // Adding one needs the class's lock.

  /** A consumer that polls can be kept from fetching its next input. Any other one is sent its inputs. */
  final boolean polls;

  // The fields below are guarded by this.
  private final List<Work> open = new ArrayList<>();
  private long inputs; // So many have arrived.
  private final Map<String, Integer> restarts = new LinkedHashMap<>(); // The key is the version of a file.
  private int stops; // So many stops are under way.
  private long deadline; // While there are stops, their waits end at this System.nanoTime.
  private int refusals; // So many of those stops have a consumer that does not poll refuse its inputs.
  private boolean stopped; // The consumer has stopped, but its thread may still go through a listing of the folder.

  private Intake(Object consumer) {
    polls = Getters.value(consumer, "getPoller") != null;
  }

  static synchronized Intake of(Object consumer) {
    if (BY_CONSUMER.get(consumer) == null) BY_CONSUMER.put(consumer, new Intake(consumer));
    return BY_CONSUMER.get(consumer);
  }

  static List<Intake> all() {
    return BY_CONSUMER.values();
  }

  synchronized boolean isOpen() {
    return polls ? stops == 0 && !stopped && !Lifecycle.ending : refusals == 0;
  }

  /** Begins the work on a new input if the consumer may take one, and reports whether it may. */
  synchronized boolean admit(Work work) {
    if (!isOpen()) return false;
    begin(work);
    return true;
  }

  /** Begins a work that cannot be refused. It is on a new input, unless this thread is passing its own input on. */
  synchronized Work begin(Work work) {
    Work source = Work.current();
    if (source != null && source.intake == this) {
      work.input = source.input;
      work.isRemoteFile = source.isRemoteFile;
    } else {
      work.input = ++inputs;
    }

    work.intake = this;
    open.add(work);
    return work;
  }

  synchronized void end(Work work) {
    open.remove(work);
    if (work instanceof InputFile) {
      InputFile file = (InputFile) work;
      if (!file.interrupted || file.staysFailed) restarts.remove(file.version);
    }
    notifyAll();
  }

  /** Notes a stop, whose waits end at a System.nanoTime. A stop within another one does not get more time. */
  synchronized void stopBegins(long until, boolean refuses) {
    if (stops == 0 || until - deadline < 0) deadline = until;
    stops++;
    if (refuses) refusals++;
  }

  synchronized void stopEnds(boolean refuses) {
    stops--;
    if (refuses) refusals--;
  }

  synchronized void setStopped(boolean stopped) {
    this.stopped = stopped;
  }

  /** Returns the number of the input that has arrived last. */
  synchronized long lastInput() {
    return inputs;
  }

  /** Waits until the inputs up to the given one have ended, the stop's time is over, or this thread is interrupted. */
  synchronized void await(long lastInput) {
    try {
      while (!awaitable(lastInput).isEmpty() && deadline - System.nanoTime() > 0) {
        TimeUnit.NANOSECONDS.timedWait(this, deadline - System.nanoTime());
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
  }

  /** Marks the work on the inputs up to the given one as interrupted. No stop waits for it any more. */
  synchronized void giveUp(long lastInput, boolean planned) {
    for (Work work : awaitable(lastInput)) {
      work.outlastedStop = planned;
      work.interrupted = true;
    }
    notifyAll();
  }

  /** Counts a restart for the files in progress, and returns those that must not be read again. */
  synchronized List<InputFile> countRestart() {
    List<InputFile> exhausted = new ArrayList<>();
    for (Work work : awaitable(inputs)) {
      if (!(work instanceof InputFile)) continue;

      InputFile file = (InputFile) work;
      if (restarts.merge(file.version, 1, Integer::sum) > MAX_INTERRUPTIONS) exhausted.add(file);
      if (restarts.size() > COUNTED_FILES) restarts.remove(restarts.keySet().iterator().next());
    }
    return exhausted;
  }

  /** Omits this thread's own work, because a message can restart its own channel, and would wait for itself. */
  private List<Work> awaitable(long lastInput) {
    List<Work> others = new ArrayList<>(open);
    others.removeIf(work -> work.input > lastInput || work.interrupted || needsThisThread(work));
    return others;
  }

  /** A request to a pool lasts until its worker has finished. A poll does not, and may still delete its input. */
  private boolean needsThisThread(Work work) {
    Work own = Work.current();
    return work.isOnThisThread() || !polls && own != null && own.intake == this && own.input == work.input;
  }
}
