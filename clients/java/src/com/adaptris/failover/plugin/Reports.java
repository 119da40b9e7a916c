package com.adaptris.failover.plugin;

import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;

/**
 * Sends the steps of messages to the instance.
 *
 * <p>Reports wait in one queue, from which a thread sends many in one request. The start of a producer, which is called
 * a fence, has to be committed before its thread continues. It bypasses the queue, and takes the queued reports of its
 * own message along. If many threads publish at once, their fences share the next request of the queue instead. Only
 * one request at a time has reports of a message, so they arrive in order.
 *
 * <p>The end of a message does not wait for its commit, because Interlok acknowledges the message next. A master that
 * has lost its quorum would end the process during that wait, and the source would have the message published again. An
 * end that is lost only leaves the message listed, because a successor runs nothing but what its source delivers.
 *
 * <p>A long queue leaves out only what no successor needs: services, and new parts that do not publish. A message is
 * never left out. If the queue is full, the message waits at its start.
 */
final class Reports {
  private static final long UNTIMED = -1;
  private static final int LONG_QUEUE = 1000; // reports
  private static final int FULL_QUEUE = 10_000; // reports
  private static final int MAX_STEPS = 600; // in one request
  private static final int MAX_CHARS = 300_000; // of one request, which then has less than 1 MiB
  private static final int MAX_PAYLOAD_CHARS = 16 << 20; // of all queued reports
  private static final String IDLE = "[{\"id\":\"interlok-ha-profiler/idle\",\"kind\":\"workflow\","
      + "\"step\":\"interlok-ha-profiler\",\"phase\":\"completed\"}]";

  /** With these fields the instance refuses a producer whose workflow it lacks, and needs no slave to permit it. */
  private static final String FENCE = ",\"fence\":true,\"alone\":true";

  /** Limits the fences that bypass the queue. HttpURLConnection keeps five connections, and the queue needs one. */
  private static final Semaphore BYPASSES = new Semaphore(4);

  private static final Object LOCK = new Object(); // It guards the fields below and all outboxes.
  private static final Set<Report> QUEUE = new LinkedHashSet<>(); // a report stays until the instance has answered
  private static final List<SharedFence> WAITING = new ArrayList<>(); // for the next request of the queue
  private static int payloadChars; // in the queue
  private static Long idleAt; // This is the System.nanoTime at which IDLE is due. It is null once IDLE was sent.

  private Reports() {}

  /** What this class knows of one run. */
  static final class Outbox {
    private final Deque<Report> queued = new ArrayDeque<>(4);
    private Thread sender; // whose request has reports of this run now
    private boolean started; // The start of the run was queued, and the instance has not refused it for lack of room.
    private volatile boolean committed; // A fence of the run has been granted.
    volatile boolean publishes; // The run has come to a fence.
    volatile boolean cancelled; // The instance has answered that an operator has cancelled the run.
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

    boolean startsRun() {
      return kind.equals("workflow") && phase.equals("started");
    }

    /** Returns the JSON object without its closing brace. */
    String fields() {
      return "{\"id\":" + Json.quote(run.id) + ",\"kind\":\"" + kind + "\",\"step\":" + Json.quote(step)
          + ",\"phase\":\"" + phase + '"' + (error == null ? "" : ",\"error\":" + Json.quote(error))
          + (startsRun() ? ",\"once\":false" : "") // Interlok has no way to skip a message that is done.
          + (tookUs == UNTIMED ? "" : ",\"tookUs\":" + tookUs)
          + (payload.isEmpty() ? "" : ",\"payloadEncoding\":\"base64\",\"payload\":\"" + payload + '"');
    }
  }

  /** A fence that the thread of the queue sends. */
  private static final class SharedFence {
    final Run run;
    final String json;

    /** The instance's answer, or null if the fence has to be sent in a request of its own. */
    final CompletableFuture<Instance.Answer> answer = new CompletableFuture<>();

    SharedFence(Run run, String json) {
      this.run = run;
      this.json = json;
    }
  }

  /** Starts the thread that sends the queue. */
  static void start() {
    Thread sender = new Thread(Reports::sendQueue, "interlok-ha");
    sender.setDaemon(true);
    sender.start();
  }

  /** Reports the start of a message or a part. The payload may be empty. */
  static void runStarted(Run r, String payload) {
    synchronized (LOCK) {
      // An inherited part may be in flight, and would stay so without a report of its end.
      boolean isOptional = r.whole != null && !r.inherited;
      if (isOptional && isLong()) return;
      awaitWhile(() -> QUEUE.size() >= FULL_QUEUE);

      boolean fits = payloadChars + payload.length() <= MAX_PAYLOAD_CHARS;
      Report start = addStart(r);
      start.payload = fits ? payload : Payloads.leaveOut(r, "payloads come faster than the instance records them");
      payloadChars += start.payload.length();
    }
  }

  /** Reports the start of a service. It returns false if it does not; the caller then leaves out the end too. */
  static boolean serviceStarted(Run r, String step) {
    synchronized (LOCK) {
      if (!r.outbox.started || isLong()) return false;
      add(new Report(r, "service", step, "started", null));
      return true;
    }
  }

  /** Reports a producer that marks a doubt, and has no time. */
  static void marked(Run r, String step) {
    queueEnd(new Report(r, "producer", step, "completed", null));
  }

  /** Reports the end of a step or a run that began at a System.nanoTime. The error is null if it has completed. */
  static void ended(Run r, String kind, String step, long began, String error) {
    Report report = new Report(r, kind, step, error == null ? "completed" : "failed", error);
    report.tookUs = TimeUnit.NANOSECONDS.toMicros(System.nanoTime() - began);
    queueEnd(report);
  }

  private static void queueEnd(Report report) {
    Run r = report.run;
    boolean full;
    synchronized (LOCK) {
      if (r.whole != null && !r.outbox.started) return;
      add(report);
      full = QUEUE.size() > FULL_QUEUE;
    }
    if (full && r.outbox.publishes) sendOwn(r, null); // fences bypass the limit, so they must not fill the queue
  }

  /**
   * Waits until a producer may publish, or its run is cancelled. It never throws: Interlok would treat the message as
   * bad, and confirm it to its sender. An instance that is no longer master ends this process.
   */
  static void fence(Run r, Run.Publish p) {
    String fence = new Report(r, "producer", p.step, "started", null).fields() + FENCE;
    if (p.digest != null) fence += ",\"digest\":" + Json.quote(p.digest);
    r.outbox.publishes = true;

    Retries retries = new Retries(p.step + " waits with " + r.id);
    for (boolean restarted = false; !r.isCancelled(); ) {
      Instance.Answer a = sendFence(r, fence + '}');
      if (a.status == 200 && a.body.containsKey("fence")) {
        r.outbox.committed = true;
        return;
      } else if (a.cancelled()) {
        r.outbox.cancelled = true;
      } else if (a.kind().equals("refused") && r.ended) { // Another thread has ended the message meanwhile.
        return;
      } else if (a.kind().equals("refused") && !restarted) { // The instance may have forgotten the message.
        restarted = true;
        synchronized (LOCK) {
          r.outbox.started = false;
        }
      } else if (isFinal(a, r)) {
        Log.rarely("fence " + a.kind(),
            p.step + " publishes " + r.id + " without a publish fence, and others may too: " + a);
        return;
      } else {
        retries.pause(a);
      }
    }
  }

  /** Sends a fence, and returns the answer to it. */
  private static Instance.Answer sendFence(Run r, String json) {
    if (BYPASSES.tryAcquire()) {
      try {
        return sendOwn(r, json);
      } finally {
        BYPASSES.release();
      }
    }

    SharedFence fence = new SharedFence(r, json);
    synchronized (LOCK) {
      if (!r.outbox.started) addStart(r);
      WAITING.add(fence);
      LOCK.notifyAll();
    }
    Instance.Answer shared = fence.answer.join();
    return shared != null ? shared : sendOwn(r, json);
  }

  /**
   * Reports whether it is useless to repeat a refused fence. That is so if the instance is set to store no messages, or
   * if a message that the successor would list anyway has no room for another step. A full cache has room again later.
   */
  private static boolean isFinal(Instance.Answer a, Run r) {
    if (!a.full()) return a.refused();
    synchronized (LOCK) {
      return r.outbox.started && (r.outbox.committed || r.inherited);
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

  private static boolean isLong() {
    if (QUEUE.size() < LONG_QUEUE) return false;
    Log.rarely("shed", "some services are not reported, because they come faster than the instance records them");
    return true;
  }

  private static Report addStart(Run r) {
    r.outbox.started = true;
    Report start = new Report(r, "workflow", r.workflow, "started", null);
    add(start);
    return start;
  }

  private static void add(Report report) {
    Run r = report.run;
    QUEUE.add(report);
    r.outbox.queued.add(report);
    if (r.outbox.queued.size() == 1) LOCK.notifyAll();
  }

  /**
   * Sends the queued reports of one run, followed by a fence unless that is null. It returns the answer to the fence,
   * or the error that kept it from being sent. It returns null if there was nothing to send. A fence is preceded by the
   * start of its run, if that was left out or refused.
   */
  private static Instance.Answer sendOwn(Run r, String fence) {
    for (; ; ) {
      Request request = new Request();
      synchronized (LOCK) {
        awaitWhile(() -> r.outbox.sender != null);
        if (fence != null && !r.outbox.started) addStart(r);
        for (Report report : r.outbox.queued) {
          if (!request.add(report)) break;
        }
        if (fence != null && request.reports.size() == r.outbox.queued.size()) request.fences.add(fence);
      }
      if (request.isEmpty()) return null;

      Instance.Answer a = request.send();
      boolean skipsRefused = request.refused != null && !request.lacksRoom;
      boolean hasMore = a.status == 200 && request.fences.isEmpty() && fence != null;
      if (!skipsRefused && !hasMore) return a;
    }
  }

  private static void sendQueue() {
    for (; ; ) {
      Request request = nextRequest();
      if (request.isEmpty()) {
        // A successor inherits what was finished just before the last report. This one shows that nothing was.
        Instance.post(IDLE);
        continue;
      }

      // An error may concern only one of the messages, so each fence is then sent again in a request of its own. If the
      // instance has already granted a fence, the second request only renews it.
      Instance.Answer a = request.send();
      for (SharedFence fence : request.shared) fence.answer.complete(a.status == 200 ? a : null);
      if (a.status != 200 && !a.refused()) Instance.pause(100);
    }
  }

  /** Waits for reports that no other thread is sending. It returns an empty request when IDLE is due. */
  private static Request nextRequest() {
    Request request = new Request();
    synchronized (LOCK) {
      for (; ; ) {
        for (Report report : QUEUE) {
          if (isFree(report.run) && !request.add(report)) break;
        }
        for (SharedFence fence : WAITING) {
          if (!request.share(fence)) fence.answer.complete(null);
        }
        WAITING.clear();
        if (!request.isEmpty()) return request;

        if (idleAt != null && idleAt - System.nanoTime() <= 0) {
          idleAt = null;
          return request;
        }
        await(idleAt == null ? 0 : 100);
      }
    }
  }

  /** Reports whether no other thread is sending reports of a run. The caller holds the lock. */
  private static boolean isFree(Run r) {
    return r.outbox.sender == null || r.outbox.sender == Thread.currentThread();
  }

  /** Waits for changes of the queue while a condition is true, and keeps an interrupt. The caller holds the lock. */
  private static void awaitWhile(BooleanSupplier condition) {
    boolean interrupted = false;
    while (condition.getAsBoolean()) interrupted |= await(1000);
    if (interrupted) Thread.currentThread().interrupt();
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

  /** Paces the repetitions of a fence whose commit has failed, and logs each new reason. */
  private static final class Retries {
    private final String what;
    private String logged = "";
    private long pauseMs = 10;

    Retries(String what) {
      this.what = what;
    }

    void pause(Instance.Answer a) {
      if (!a.toString().equals(logged)) Log.line(what + ": " + a);
      logged = a.toString();

      Lifecycle.fenceRefused();
      Instance.pause(pauseMs);
      pauseMs = Math.min(2 * pauseMs, 500);
    }
  }

  /** One request with reports from the queue. */
  private static final class Request {
    final List<Report> reports = new ArrayList<>();
    final List<String> fences = new ArrayList<>(); // They follow the reports, so that they share one commit.
    final List<SharedFence> shared = new ArrayList<>(); // the fences of other threads among those
    Report refused; // The instance has refused this one of the reports, which is not sent again. It may be null.
    boolean lacksRoom; // The refused report is the start of a run for which the cache has no room.
    private int chars; // an upper bound for the length of the reports and the shared fences

    boolean isEmpty() {
      return reports.isEmpty() && fences.isEmpty();
    }

    private boolean isFull() {
      return reports.size() + fences.size() >= MAX_STEPS || chars > MAX_CHARS;
    }

    /** Adds a report and reserves its run, or returns false if the request is full. The caller holds the lock. */
    boolean add(Report r) {
      if (isFull()) return false;
      chars += 130 + 2 * (r.run.id.length() + r.step.length() + (r.error == null ? 0 : r.error.length()));
      chars += r.payload.length();
      r.run.outbox.sender = Thread.currentThread();
      return reports.add(r);
    }

    /**
     * Adds a fence to this request, or returns false if the fence could overtake a report of its run. The caller holds
     * the lock, and has already added as many queued reports as fit.
     */
    boolean share(SharedFence fence) {
      if (isFull() || !isFree(fence.run)) return false;
      chars += fence.json.length();
      fences.add(fence.json);
      return shared.add(fence);
    }

    /** Sends the request once, and removes from the queue what need not be sent again. */
    Instance.Answer send() {
      int handled = 0;
      try {
        StringBuilder body = new StringBuilder("[");
        for (Report r : reports) body.append(r.fields()).append("},");
        for (String fence : fences) body.append(fence).append(',');
        body.setLength(body.length() - 1);
        Instance.Answer a = Instance.post(body.append(']').toString());

        handled = a.status == 200 ? reports.size() : Math.min(a.taken(), reports.size());
        if (handled < reports.size() && a.refused()) noteRefusal(reports.get(handled++), a);
        return a;
      } finally {
        release(handled);
      }
    }

    private void noteRefusal(Report report, Instance.Answer a) {
      refused = report;
      lacksRoom = a.full() && report.startsRun();
      if (a.cancelled()) report.run.outbox.cancelled = true;
      else Log.rarely("report " + a.kind(), "a step is not reported, and others may not be: " + a);
    }

    private void release(int handled) {
      synchronized (LOCK) {
        for (Report r : reports.subList(0, handled)) {
          QUEUE.remove(r);
          payloadChars -= r.payload.length();
          r.run.outbox.queued.remove();
        }
        if (lacksRoom) refused.run.outbox.started = false; // The run's next fence reports the start again.

        idleAt = System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(Inheritance.CONFIRMED_MS + 100);
        for (Report r : reports) r.run.outbox.sender = null;
        LOCK.notifyAll();
      }
    }
  }
}
