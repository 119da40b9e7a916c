package com.adaptris.failover.plugin;

import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;

/** Lists the files that one consumer has in progress, and admits no new one during or after a stop. */
final class Intake {
  /** So many restarts of its channel may have one file read again. */
  private static final int MAX_INTERRUPTIONS = 2;
  /** The restarts are counted for so many of the latest files. */
  private static final int COUNTED_FILES = 1000;

  private static final Attachments<Intake> BY_CONSUMER = new Attachments<>(); // Adding one needs the class's lock.

  // The fields below are guarded by this.
  private final List<InputFile> files = new ArrayList<>();
  private final Map<String, Integer> restarts = new LinkedHashMap<>(); // The key is the version of a file.
  private int stops; // So many stops are under way.
  private boolean stopped; // The consumer has stopped, but its thread may still go through a listing of the folder.

  static synchronized Intake of(Object consumer) {
    if (BY_CONSUMER.get(consumer) == null) BY_CONSUMER.put(consumer, new Intake());
    return BY_CONSUMER.get(consumer);
  }

  static List<Intake> all() {
    return BY_CONSUMER.values();
  }

  synchronized boolean isOpen() {
    return stops == 0 && !stopped && !Lifecycle.ending;
  }

  /** Reports whether the consumer may begin a file. If so, the caller must call {@link #end}. */
  synchronized boolean begin(InputFile file) {
    if (!isOpen()) return false;
    files.add(file);
    return true;
  }

  synchronized void end(InputFile file) {
    files.remove(file);
    if (!file.interrupted || file.staysFailed) restarts.remove(file.version);
    notifyAll();
  }

  synchronized void close() {
    stops++;
  }

  synchronized void reopen() {
    stops--;
  }

  synchronized void setStopped(boolean stopped) {
    this.stopped = stopped;
  }

  /** Waits until no file is left to wait for, System.nanoTime reaches the deadline, or this thread is interrupted. */
  synchronized void awaitFiles(long deadline) {
    try {
      while (!awaitable().isEmpty() && deadline - System.nanoTime() > 0) {
        TimeUnit.NANOSECONDS.timedWait(this, deadline - System.nanoTime());
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
  }

  /** Marks the files in progress as interrupted. No stop waits for them any more. */
  synchronized void giveUp() {
    for (InputFile file : awaitable()) file.interrupted = true;
    notifyAll();
  }

  /** Counts a restart for the files in progress, and returns those that must not be read again. */
  synchronized List<InputFile> countRestart() {
    List<InputFile> exhausted = new ArrayList<>();
    for (InputFile file : awaitable()) {
      if (restarts.merge(file.version, 1, Integer::sum) > MAX_INTERRUPTIONS) exhausted.add(file);
      if (restarts.size() > COUNTED_FILES) restarts.remove(restarts.keySet().iterator().next());
    }
    return exhausted;
  }

  /** Omits this thread's own file, because a message can restart its own channel, and would wait for itself. */
  private List<InputFile> awaitable() {
    List<InputFile> others = new ArrayList<>(files);
    others.removeIf(file -> file.interrupted || file == InputFile.CURRENT.get());
    return others;
  }
}
