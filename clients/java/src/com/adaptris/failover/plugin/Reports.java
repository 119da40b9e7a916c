package com.adaptris.failover.plugin;

import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.TimeUnit;

/**
 * Sends the steps of messages to the instance.
 *
 * <p>Reports wait in one queue, from which a thread sends many in one request. A fence does not wait for that thread:
 * it takes the reports of its own message along. Only one request at a time has reports of a message, so they arrive
 * in order.
 *
 * <p>A long queue accepts no more starts, first of services and parts, then of messages. It accepts the end of whatever
 * it has accepted the start of. A fence reports the start of its message if that was left out.
 */
final class Reports {
  private static final long UNTIMED = -1;
  private static final int SHED_SERVICES = 1000; // from this length of the queue on
  private static final int SHED_MESSAGES = 10_000;
  private static final int MAX_STEPS = 300; // in one request
  private static final int MAX_CHARS = 300_000; // of one request, which then has less than 1 MiB
  private static final int MAX_PAYLOAD_CHARS = 16 << 20; // of all queued reports
  private static final String IDLE = "[{\"id\":\"interlok-ha-profiler/idle\",\"kind\":\"workflow\","
      + "\"step\":\"interlok-ha-profiler\",\"phase\":\"completed\"}]";

  private static final Object LOCK = new Object(); // guards the queue and all outboxes
  private static final Set<Report> QUEUE = new LinkedHashSet<>(); // a report stays until the instance has answered
  private static int payloadChars; // in the queue

  private Reports() {}

  /** What this class knows of one run. */
  static final class Outbox {
    private final Deque<Report> queued = new ArrayDeque<>(4);
    private Thread sender; // whose request has reports of this run now
    private boolean started; // whether the start of the run was queued
    private volatile boolean known; // whether the instance has answered that report
    volatile boolean publishes; // whether the run has come to a fence
  }

  /** The start or the end of a step. */
  private static final class Report {
    final Run run;
    final String kind;
    final String step;
    final String phase;
    final String error;
    String payload = ""; // in base64
    long tookUs = UNTIMED;

    Report(Run run, String kind, String step, String phase, String error) {
      this.run = run;
      this.kind = kind;
      this.step = step;
      this.phase = phase;
      this.error = error == null ? null : error.substring(0, Math.min(error.length(), 500));
    }

    /** Returns the JSON object without its closing brace. */
    String fields() {
      return "{\"id\":" + Json.quote(run.id) + ",\"kind\":\"" + kind + "\",\"step\":" + Json.quote(step)
          + ",\"phase\":\"" + phase + '"' + (error == null ? "" : ",\"error\":" + Json.quote(error))
          + (tookUs == UNTIMED ? "" : ",\"tookUs\":" + tookUs)
          + (payload.isEmpty() ? "" : ",\"payloadEncoding\":\"base64\",\"payload\":\"" + payload + '"');
    }
  }

  /** Starts the thread that sends the queue. */
  static void start() {
    Thread sender = new Thread(Reports::sendQueue, "interlok-ha");
    sender.setDaemon(true);
    sender.start();
  }

  /** Reports the start of a message or a part, unless the queue is too long. The payload may be empty. */
  static void runStarted(Run r, String payload) {
    synchronized (LOCK) {
      if (!hasRoom(r.whole == null ? SHED_MESSAGES : SHED_SERVICES)) return;
      boolean fits = payloadChars + payload.length() <= MAX_PAYLOAD_CHARS;
      Report start = addStart(r);
      start.payload = fits ? payload : Payloads.leaveOut(r, "payloads come faster than the instance records them");
      payloadChars += start.payload.length();
    }
  }

  /** Reports the start of a service. It returns false if it does not; the caller then leaves out the end too. */
  static boolean serviceStarted(Run r, String step) {
    synchronized (LOCK) {
      if (!r.outbox.started || !hasRoom(SHED_SERVICES)) return false;
      add(new Report(r, "service", step, "started", null));
      return true;
    }
  }

  /** Reports a producer that marks a doubt, and has no time. */
  static void marked(Run r, String step) {
    end(new Report(r, "producer", step, "completed", null));
  }

  /** Reports the end of a step or workflow that began at a System.nanoTime. The error is null if it has completed. */
  static void ended(Run r, String kind, String step, long began, String error) {
    Report report = new Report(r, kind, step, error == null ? "completed" : "failed", error);
    report.tookUs = TimeUnit.NANOSECONDS.toMicros(System.nanoTime() - began);
    end(report);
  }

  private static void end(Report report) {
    Run r = report.run;
    boolean full;
    synchronized (LOCK) {
      if (!r.outbox.started) return;
      add(report);
      full = QUEUE.size() > SHED_MESSAGES;
    }
    if (full && r.outbox.publishes) sendOwn(r, null); // fences bypass the limit, so they must not fill the queue
  }

  /**
   * Waits until a producer may publish. It never throws: Interlok would treat the message as bad, and confirm it to its
   * sender. An instance that is no longer master ends this process.
   *
   * <p>If the instance is master but has no room to record the publish, the producer goes on without a fence. That can
   * cause a duplicate after a crash, whereas waiting would stop the adapter.
   */
  static void fence(Run r, Run.Publish p) {
    String fence = new Report(r, "producer", p.step, "started", null).fields() + ",\"fence\":true,\"alone\":true";
    if (p.digest != null) fence += ",\"digest\":" + Json.quote(p.digest);
    r.outbox.publishes = true;
    boolean restarted = false;
    String logged = "";
    for (long pause = 10; ; pause = Math.min(2 * pause, 500)) {
      synchronized (LOCK) {
        if (!r.root.outbox.started && !r.root.ended) addStart(r.root);
        if (!r.outbox.started) addStart(r);
      }
      if (r.root != r && !r.root.outbox.known) sendOwn(r.root, null);
      Instance.Answer a = sendOwn(r, fence + '}');
      if (a.status == 200 && a.body.containsKey("fence")) return;
      if (a.kind().equals("refused") && !restarted) { // the instance may have forgotten the message
        restarted = true;
        synchronized (LOCK) {
          addStart(r);
        }
      } else if (a.refused()) {
        Log.rarely("fence " + a.kind(), p.step + " publishes " + r.id + " without a fence, and others may too: " + a);
        return;
      } else {
        if (!a.toString().equals(logged)) Log.line(p.step + " waits with " + r.id + ": " + a);
        logged = a.toString();
        Lifecycle.fenceRefused();
        Instance.pause(pause);
      }
    }
  }

  /** Waits up to 5 s until the queue is empty. Otherwise a message that has just ended would stay in flight. */
  static void flush() {
    long end = System.nanoTime() + TimeUnit.SECONDS.toNanos(5);
    while (!isEmpty() && end - System.nanoTime() > 0) Instance.pause(5);
  }

  private static boolean isEmpty() {
    synchronized (LOCK) {
      return QUEUE.isEmpty();
    }
  }

  private static boolean hasRoom(int limit) {
    if (QUEUE.size() < limit) return true;
    Log.rarely("shed", "some steps are not reported, because they come faster than the instance records them");
    return false;
  }

  private static Report addStart(Run r) {
    r.outbox.started = true;
    Report start = new Report(r, "workflow", r.workflow, "started", null);
    add(start);
    return start;
  }

  private static void add(Report report) {
    QUEUE.add(report);
    report.run.outbox.queued.add(report);
    if (report.run.outbox.queued.size() == 1) LOCK.notifyAll();
  }

  /**
   * Sends the queued reports of one run, followed by a fence unless that is null. It returns the answer to the fence,
   * or the error that kept it from being sent. It returns null if there was nothing to send.
   */
  private static Instance.Answer sendOwn(Run r, String fence) {
    for (; ; ) {
      Request request = new Request();
      synchronized (LOCK) {
        boolean interrupted = false;
        while (r.outbox.sender != null) interrupted |= await(1000);
        if (interrupted) Thread.currentThread().interrupt();
        for (Report report : r.outbox.queued) {
          if (!request.add(report)) break;
        }
        if (request.reports.size() == r.outbox.queued.size()) request.fence = fence;
      }
      if (request.reports.isEmpty() && fence == null) return null;
      Instance.Answer a = request.send();
      boolean continues = request.dropped || a.status == 200 && request.fence == null && fence != null;
      if (!continues) return a;
    }
  }

  private static void sendQueue() {
    for (boolean active = false; ; ) {
      Request request = nextRequest(active);
      active = !request.reports.isEmpty();
      if (active) {
        if (request.send().status != 200 && !request.dropped) Instance.pause(100);
      } else {
        // A successor inherits what was finished just before the last report. This one shows that nothing was.
        Instance.post(IDLE);
      }
    }
  }

  /** Waits for reports that no fence is sending. After activity it returns an empty request if none come in time. */
  private static Request nextRequest(boolean active) {
    long idleAt = System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(Inheritance.CONFIRMED_MS + 100);
    Request request = new Request();
    synchronized (LOCK) {
      for (; ; ) {
        for (Report report : QUEUE) {
          Thread sender = report.run.outbox.sender;
          boolean free = sender == null || sender == Thread.currentThread();
          if (free && !request.add(report)) break;
        }
        long left = TimeUnit.NANOSECONDS.toMillis(idleAt - System.nanoTime());
        if (!request.reports.isEmpty() || active && left <= 0) return request;
        await(active ? left : 0);
      }
    }
  }

  /** Waits for a change of the queue, and reports whether the thread was interrupted. The caller holds the lock. */
  private static boolean await(long ms) {
    try {
      LOCK.wait(ms);
      return false;
    } catch (InterruptedException e) {
      return true;
    }
  }

  /** One request with reports from the queue. */
  private static final class Request {
    final List<Report> reports = new ArrayList<>();
    String fence; // follows the reports; may be null
    boolean dropped; // whether the instance has refused one of the reports for good
    private int chars; // an upper bound for the length of the reports

    /** Adds a report and reserves its run, or returns false if the request is full. The caller holds the lock. */
    boolean add(Report r) {
      if (reports.size() == MAX_STEPS || chars > MAX_CHARS) return false;
      chars += 130 + 2 * (r.run.id.length() + r.step.length() + (r.error == null ? 0 : r.error.length()));
      chars += r.payload.length();
      r.run.outbox.sender = Thread.currentThread();
      return reports.add(r);
    }

    /** Sends the request once, and removes from the queue what need not be sent again. */
    Instance.Answer send() {
      int handled = 0;
      try {
        StringBuilder body = new StringBuilder("[");
        for (Report r : reports) body.append(r.fields()).append("},");
        if (fence == null) body.setLength(body.length() - 1);
        else body.append(fence);
        Instance.Answer a = Instance.post(body.append(']').toString());
        handled = a.status == 200 ? reports.size() : Math.min(a.taken(), reports.size());
        dropped = handled < reports.size() && a.refused();
        if (dropped) {
          handled++;
          Log.rarely("report " + a.kind(), "a step is not reported, and others may not be: " + a);
        }
        return a;
      } finally {
        release(handled);
      }
    }

    private void release(int handled) {
      synchronized (LOCK) {
        for (Report r : reports.subList(0, handled)) {
          QUEUE.remove(r);
          payloadChars -= r.payload.length();
          r.run.outbox.queued.remove();
          r.run.outbox.known = true;
        }
        for (Report r : reports) r.run.outbox.sender = null;
        LOCK.notifyAll();
      }
    }
  }
}
