package com.adaptris.failover.plugin;

/**
 * What one thread does for one input of a consumer, and what a {@link Stop} waits for. In a pool an input has two: the
 * consumer's thread fetches it, and a worker processes it.
 */
class Work {
  /** This is the innermost work of a thread, or null. */
  private static final ThreadLocal<Work> CURRENT = new ThreadLocal<>();

  /** A stop sets this field on its own thread, when it goes on although the work has not ended. */
  volatile boolean interrupted;

  Intake intake; // Intake sets it at the beginning.
  long input; // Intake numbers its inputs in the order of their arrival.
  boolean isRemoteFile; // The input is a file from FTP or SFTP.
  volatile boolean outlastedStop; // It is true if the stop that has interrupted it was a planned one.

  private volatile Thread thread; // It is null until a thread has entered this work.
  private Work outer; // The thread had that work before it entered this one.

  static Work current() {
    return CURRENT.get();
  }

  /** Makes this the current work of this thread, until {@link #end}. */
  void enter() {
    thread = Thread.currentThread();
    outer = CURRENT.get();
    CURRENT.set(this);
  }

  /** Ends a work that this thread has entered. */
  void end() {
    CURRENT.set(outer);
    intake.end(this);
  }

  boolean isOnThisThread() {
    return thread == Thread.currentThread();
  }

  /**
   * Reports whether the message has to stay in flight if it fails now. That is so if a stop has cut it off. A restart
   * after an error does not count, because it can recur often, unless it strands a file on a server.
   */
  boolean staysInFlight() {
    return outlastedStop || interrupted && isRemoteFile;
  }
}
