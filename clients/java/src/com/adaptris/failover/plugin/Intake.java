package com.adaptris.failover.plugin;

import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;

/**
 * Tracks the unfinished work on the inputs of one consumer, and decides whether the consumer may begin another input.
 */
final class Intake {
  /** So many restarts of its channel may have one file read again. */
  private static final int MAX_INTERRUPTIONS = 2;
  /** The restarts are counted for so many of the latest files. */
  private static final int COUNTED_FILES = 1000;

  private static final Attachments<Intake> BY_CONSUMER = new Attachments<>(); // Adding one needs the class's lock.

  /**
   * This is true if the consumer polls, so that a stop can keep it from fetching its next input. Otherwise a broker or
   * a caller sends the inputs to the consumer.
   */
  final boolean polls;
  /** This is true if the consumer is a polling-trigger, or reads files from a folder, FTP or SFTP. */
  final boolean isFileOrTrigger;

  // The fields below are guarded by this.
  private final List<Work> open = new ArrayList<>();
  private long inputs; // This is the number of inputs that have arrived.
  private final Map<String, Integer> restarts = new LinkedHashMap<>(); // The key is the version of a file.
  private int stops; // So many stops are under way.
  private long deadline; // At this System.nanoTime, the stops that are under way give up waiting.
  private int refusals; // This counts the stops that make the consumer refuse new inputs.
  private boolean stopped; // The consumer has stopped, but its thread may still go through a listing of the folder.

  private Intake(Object consumer) {
    polls = Getters.value(consumer, "getPoller") != null;
    isFileOrTrigger = isFileOrTrigger(consumer.getClass());
  }

  private static boolean isFileOrTrigger(Class<?> type) {
    if (type == null) return false;

    String name = type.getName();
    boolean readsFiles = name.startsWith("com.adaptris.core.fs.") || name.startsWith("com.adaptris.core.ftp.");
    return readsFiles || name.equals("com.adaptris.core.PollingTrigger") || isFileOrTrigger(type.getSuperclass());
  }

  static synchronized Intake of(Object consumer) {
    if (BY_CONSUMER.get(consumer) == null) BY_CONSUMER.put(consumer, new Intake(consumer));
    return BY_CONSUMER.get(consumer);
  }

  static List<Intake> all() {
    return BY_CONSUMER.values();
  }

  synchronized boolean isOpen() {
    if (isFileOrTrigger && Lifecycle.ending) return false;
    return refusals == 0 && !stopped;
  }

  /** Begins the work on a new input, unless the consumer has to refuse inputs. Reports whether the work has begun. */
  synchronized boolean admit(Work work) {
    if (!isOpen()) return false;
    begin(work);
    return true;
  }

  /**
   * Registers work even during a stop, unlike {@link #admit}. If this thread is already working on an input of this
   * consumer, the new work belongs to the same input. Otherwise the work counts as a new input.
   */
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

  /**
   * Records that a stop has begun. The parameter until is the System.nanoTime at which the stop gives up waiting for
   * unfinished work. A nested stop cannot extend the deadline of the outer stop.
   */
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

  /**
   * Waits until the work on all inputs up to the number lastInput has ended. It returns earlier if the stop's deadline
   * passes, or if this thread is interrupted.
   */
  synchronized void await(long lastInput) {
    try {
      while (!awaitable(lastInput).isEmpty() && deadline - System.nanoTime() > 0) {
        TimeUnit.NANOSECONDS.timedWait(this, deadline - System.nanoTime());
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
  }

  /** Marks the work on all inputs up to the number lastInput as interrupted, so that no stop waits for it any more. */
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

  /**
   * Returns the work that a stop has to wait for. This thread's own work is omitted, because a message can restart its
   * own channel, and would then wait for itself.
   */
  private List<Work> awaitable(long lastInput) {
    List<Work> others = new ArrayList<>(open);
    others.removeIf(work -> work.input > lastInput || work.interrupted || needsThisThread(work));
    return others;
  }

  /**
   * Reports whether this thread would deadlock if it waited for the work. That is true of this thread's own work. It is
   * also true if this thread is a pool's worker, and the work belongs to the consumer's thread that is waiting for this
   * worker's result. The thread of a polling consumer does not wait for results, so a worker can safely wait for that
   * thread to delete its input.
   */
  private boolean needsThisThread(Work work) {
    Work own = Work.current();
    return work.isOnThisThread() || !polls && own != null && own.intake == this && own.input == work.input;
  }
}
