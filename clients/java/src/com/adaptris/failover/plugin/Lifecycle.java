package com.adaptris.failover.plugin;

import java.util.Collections;
import java.util.IdentityHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.WeakHashMap;
import java.util.concurrent.TimeUnit;

/** Ends Java when no adapter works in it. Otherwise its instance would stay master, and nobody would work. */
final class Lifecycle {
  /** How long no adapter may work. A restart or a new configuration begins within this time. */
  private static final long GRACE_SECONDS = 5;
  /** How long Interlok's shutdown hook may take when this class ends Java. */
  private static final long SHUTDOWN_MS = 10_000;
  /** How long a stop of the adapter may take. */
  private static final long STOP_SECONDS = 300;

  private static final Object BEGIN = new Object(); // guards begun
  private static boolean begun;
  private static volatile boolean ending;

  // The fields below are guarded by the class.
  private static final Set<Object> STARTED = Collections.newSetFromMap(new IdentityHashMap<>()); // adapters
  private static final Map<Object, Long> FAILED = new WeakHashMap<>(); // System.nanoTime, by channel
  private static int stops; // how many are under way
  private static long stopAt; // when the last one began
  private static int changes; // how many starts, stops and reloads are under way
  private static long changedAt = System.nanoTime();
  private static String failure = "no adapter was started"; // null once an adapter has started

  private Lifecycle() {}

  /** Returns once this instance is master, and what its predecessor left is known. */
  static void begin() {
    synchronized (BEGIN) {
      if (begun) return;
      if (Instance.ADDRESS == null) {
        Log.refuseStart("interlok-ha did not start it, so no publish can be fenced. "
            + "Use interlok-ha run, or start Java without AspectJ's agent");
      }
      Instance.awaitMastership();
      Inheritance.load();
      Reports.start();
      Runtime.getRuntime().addShutdownHook(new Thread(() -> {
        ending = true;
        Reports.flush();
      }));
      spawn(Lifecycle::watch);
      begun = true;
    }
  }

  static synchronized void changeBegins() {
    changes++;
  }

  static synchronized void changeEnds() {
    changes--;
    changedAt = System.nanoTime();
  }

  static synchronized void started(Object adapter) {
    STARTED.add(adapter);
    failure = null;
  }

  static synchronized void stopped(Object adapter) {
    STARTED.remove(adapter);
    stops++;
    stopAt = System.nanoTime();
  }

  static synchronized void stopEnds() {
    stops--;
  }

  static synchronized void channelBegins(Object channel) {
    FAILED.remove(channel);
  }

  static synchronized void channelFailed(Object channel) {
    FAILED.put(channel, System.nanoTime());
  }

  static synchronized void failed(Throwable e) {
    failure = e.toString();
  }

  /** Ends Java with an error, so that the instance starts it again or hands over. */
  static void exitFailed(String why) {
    exit(1, "the adapter has failed to start, so Java ends: " + why);
  }

  private static void watch() {
    while (!isDown()) {
      if (allChannelsFailed()) exitFailed("all its channels have failed");
      if (stopHangs()) exit(1, "the adapter has not stopped within " + STOP_SECONDS + " s, so Java ends");
      Instance.pause(250);
    }
    String why;
    synchronized (Lifecycle.class) {
      why = failure;
    }
    if (why != null) exitFailed(why);
    else exit(0, "the adapter was stopped, so Java ends and the next instance takes over");
  }

  private static synchronized boolean stopHangs() {
    return stops > 0 && System.nanoTime() - stopAt > TimeUnit.SECONDS.toNanos(STOP_SECONDS);
  }

  /** Reports whether each channel that starts with its adapter has failed to, and none has tried again in time. */
  private static synchronized boolean allChannelsFailed() {
    if (FAILED.isEmpty()) return false;
    boolean any = false;
    for (Object adapter : STARTED) {
      Object list = Getters.value(adapter, "getChannelList");
      Object channels = list == null ? null : Getters.value(list, "getChannels");
      if (!(channels instanceof List)) return false;
      for (Object channel : ((List<?>) channels).toArray()) {
        if (Boolean.FALSE.equals(Getters.value(channel, "shouldStart"))) {
          Object state = Getters.value(channel, "retrieveComponentState");
          if (state != null && state.getClass().getSimpleName().equals("StartedState")) return false; // by hand
          continue;
        }
        Long at = FAILED.get(channel);
        if (at == null || System.nanoTime() - at < TimeUnit.SECONDS.toNanos(GRACE_SECONDS)) return false;
        any = true;
      }
    }
    return any;
  }

  private static synchronized boolean isDown() {
    long seconds = TimeUnit.NANOSECONDS.toSeconds(System.nanoTime() - changedAt);
    return STARTED.isEmpty() && changes == 0 && seconds >= GRACE_SECONDS;
  }

  private static void exit(int status, String why) {
    if (ending) return;
    ending = true;
    Log.line(why);
    spawn(() -> {
      Instance.pause(SHUTDOWN_MS);
      Runtime.getRuntime().halt(status);
    });
    spawn(() -> System.exit(status)); // the caller may be a thread that Interlok's shutdown hook waits for
  }

  /** Starts a thread that keeps Java alive. Without one, Java would end with 0 when the adapter's threads have. */
  private static void spawn(Runnable task) {
    Thread thread = new Thread(task, "interlok-ha lifecycle");
    thread.setDaemon(false);
    thread.start();
  }
}
