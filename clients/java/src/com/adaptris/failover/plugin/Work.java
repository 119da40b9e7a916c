package com.adaptris.failover.plugin;

/**
 * The work that one thread does for one input of a consumer. A {@link Stop} waits for it. In a pooling workflow each
 * input has two Work objects: one for the consumer's thread that fetches it, and one for the worker that processes it.
 */
class Work {
  /** This is the innermost work of a thread, or null. */
  private static final ThreadLocal<Work> CURRENT = new ThreadLocal<>();

  /** A stop sets this field, from another thread, when it no longer waits for this unfinished work. */
  volatile boolean interrupted;

  Intake intake; // Intake.begin sets this field.
  long input; // This is the number of the input. Intake numbers its inputs in the order of their arrival.
  boolean isRemoteFile; // The input is a file from FTP or SFTP.
  volatile boolean outlastedStop; // This is true if a planned stop has interrupted this work.

  private volatile Thread thread; // It is null until a thread has entered this work.
  private Work outer; // This was the thread's current work before the thread entered this work.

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
   * Reports whether the message has to stay listed as in flight if it fails now. The result is true if a planned stop
   * has interrupted the message. A channel's restart after an error can also interrupt a message. Such restarts can be
   * frequent, so the result is then true only for a file from FTP or SFTP, which may be left behind on its server.
   */
  boolean staysInFlight() {
    return outlastedStop || interrupted && isRemoteFile;
  }
}
