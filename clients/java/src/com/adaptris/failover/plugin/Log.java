package com.adaptris.failover.plugin;

import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;

/** Writes to standard error, because Interlok's logging differs between its versions and may not be set up yet. */
final class Log {
  private static final Map<String, Long> LAST = new ConcurrentHashMap<>(); // System.nanoTime, by subject

  private Log() {}

  static void line(String text) {
    System.err.println("interlok-ha: " + text);
  }

  /** Writes at most one line a minute about a subject. */
  static void rarely(String subject, String text) {
    long now = System.nanoTime();
    Long last = LAST.get(subject);
    if (last != null && now - last < TimeUnit.MINUTES.toNanos(1)) return;
    LAST.put(subject, now);
    line(text);
  }

  /** Returns an exception and its causes in one line. */
  static String reason(Throwable e) {
    String text = e.toString();
    Throwable cause = e.getCause();
    for (int depth = 0; cause != null && depth < 10; depth++, cause = cause.getCause()) {
      if (!text.contains(cause.toString())) text += ": " + cause;
    }
    return text.replaceAll("\\s+", " ");
  }

  /** Ends this process at once, because an exception could be caught. */
  static void refuseStart(String why) {
    line("the adapter does not start: " + why);
    System.err.flush();
    Declarations.send(Declarations.FAILED, why);
    Runtime.getRuntime().halt(1);
  }
}
