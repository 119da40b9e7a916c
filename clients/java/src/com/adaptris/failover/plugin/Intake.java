package com.adaptris.failover.plugin;

import java.util.concurrent.TimeUnit;

/** Counts the files that one consumer has in progress, and admits no new one during a stop. */
final class Intake {
  /** How long a stop waits for a file. By default Interlok itself waits as long for a consumer's thread. */
  private static final long WAIT_SECONDS = 60;

  // The fields below are guarded by this.
  private int files;
  private int stops; // how many are under way
  private boolean overdue; // whether a stop has given up waiting for the present files

  /** Reports whether the consumer may begin a file. If so, the caller must call {@link #end}. */
  synchronized boolean begin() {
    if (stops > 0 || Lifecycle.ending) return false;
    files++;
    return true;
  }

  synchronized void end() {
    if (--files == 0) overdue = false;
    notifyAll();
  }

  synchronized void close() {
    stops++;
  }

  synchronized void reopen() {
    stops--;
  }

  /** Waits until no file is in progress, the time is over, or this thread is interrupted. */
  synchronized void awaitEnd() {
    long end = System.nanoTime() + TimeUnit.SECONDS.toNanos(WAIT_SECONDS);
    try {
      while (files > 0 && end - System.nanoTime() > 0) TimeUnit.NANOSECONDS.timedWait(this, end - System.nanoTime());
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
    overdue = files > 0;
  }

  synchronized boolean isOverdue() {
    return overdue;
  }
}
