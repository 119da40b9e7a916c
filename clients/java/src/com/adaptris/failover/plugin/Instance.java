package com.adaptris.failover.plugin;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.net.HttpURLConnection;
import java.net.Proxy;
import java.net.URL;
import java.net.URLEncoder;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.LinkedBlockingQueue;

/**
 * The instance of interlok-ha that runs this adapter.
 *
 * <p>Reports wait in a queue, and many make one request. Nobody waits for them but a fence. The queue has no bound: an instance that does not answer
 * is dead within its lease, and this process with it.
 */
final class Instance {
  static final String ADDRESS = System.getenv("INTERLOK_HA_URL");

  static volatile boolean woven; // the class of all workflows; not in Weaving, whose first use is the check

  private static final int MOST = 300; // reports in a request; with the longest texts they stay below its limit of 1 MiB
  private static final Instance INSTANCE = new Instance();

  private final BlockingQueue<Report> queue = new LinkedBlockingQueue<>();
  private final Map<String, Set<String>> left = new ConcurrentHashMap<>(); // what is known to be out, by message
  private boolean begun; // guarded by this
  private long told; // reports that were queued, guarded by queue
  private long handled; // and sent or refused, guarded by queue

  /** A step of a run. */
  private static final class Report {
    final Run run;
    String json;
    boolean once; // it begins a message that may have been done before

    Report(Run run, String json, boolean once) {
      this.run = run;
      this.json = json;
      this.once = once;
    }
  }

  static Instance get() {
    return INSTANCE;
  }

  static void log(String text) {
    System.err.println("interlok-ha: " + text);
  }

  /** Ends this process at once: an exception could be caught. */
  static void exit(String why) {
    log("the adapter does not start: " + why);
    System.err.flush();
    Runtime.getRuntime().halt(1);
  }

  /** Returns once this instance is master. */
  synchronized void begin() {
    if (begun) return;
    if (ADDRESS == null) exit("interlok-ha did not start it, so no publish can be fenced. Use interlok-ha run, or start Java without AspectJ's agent");
    get("/v1/wait"); // does not return while the command is being ended
    String after = "";
    do {
      Answer a = get("/v1/in-flight?limit=10000&after=" + encode(after));
      for (Object entry : list(a.body.get("entries"))) {
        Map<?, ?> e = (Map<?, ?>) entry;
        Set<String> out = new HashSet<>();
        for (Object step : list(e.get("published"))) if (!step.toString().endsWith("*")) out.add(step.toString());
        if (!out.isEmpty()) left.put(e.get("key").toString(), out);
      }
      after = String.valueOf(a.body.getOrDefault("next", ""));
    } while (!after.isEmpty());
    Thread sender = new Thread(this::send, "interlok-ha");
    sender.setDaemon(true);
    sender.start();
    Runtime.getRuntime().addShutdownHook(new Thread(this::flush));
    begun = true;
  }

  /** Waits up to 5 s until the queued reports are sent. Otherwise a message that has just ended would stay in flight. */
  void flush() {
    await(5000);
  }

  /** Returns what a predecessor is known to have published of a message; null: nothing. */
  Set<String> left(String id) {
    return left.remove(id);
  }

  void start(Run r, boolean once) {
    add(new Report(r, json(r, "workflow", r.workflow, "started", null, once ? "once" : null), once));
  }

  void report(Run r, String kind, String step, String phase, String error) {
    if (r.done) return;
    add(new Report(r, json(r, kind, step, phase, error, null), false));
  }

  private void add(Report r) {
    synchronized (queue) {
      queue.add(r);
      told++;
    }
  }

  /**
   * Waits until a producer may publish, or returns false if the message was done before it came again. It never throws: Interlok would treat the
   * message as bad, and confirm it to its sender. An instance that is no longer master ends this process.
   */
  boolean fence(Run r, String step) {
    String fenced = json(r, "producer", step, "started", null, "fence");
    String start = "";
    String last = "";
    for (long pause = 20; ; pause = Math.min(2 * pause, 1000)) {
      await(Long.MAX_VALUE);
      if (r.wasDone()) return false;
      Answer a = ask("/v1/steps", "[" + start + fenced + "]", 10000);
      if (a.status == 200 && a.body.containsKey("fence")) return true;
      if (a.is("refused")) start = json(r, "workflow", r.workflow, "started", null, null) + ","; // the instance has forgotten the message
      if (!a.toString().equals(last)) log(step + " waits with " + r.id + ": " + a);
      last = a.toString();
      pause(pause);
    }
  }

  /** Waits until all reports that are queued now have been handled. */
  private void await(long patience) {
    boolean interrupted = false;
    long end = System.nanoTime() / 1000000 + Math.min(patience, Long.MAX_VALUE / 2);
    synchronized (queue) {
      for (long n = told; handled < n && System.nanoTime() / 1000000 < end; ) {
        try {
          queue.wait(Math.min(patience, 1000));
        } catch (InterruptedException e) {
          interrupted = true;
        }
      }
    }
    if (interrupted) Thread.currentThread().interrupt();
  }

  private void send() {
    List<Report> batch = new ArrayList<>();
    for (; ; ) {
      try {
        if (batch.isEmpty()) batch.add(queue.take());
      } catch (InterruptedException e) {
        continue;
      }
      queue.drainTo(batch, MOST - batch.size());
      StringBuilder body = new StringBuilder("[");
      for (Report r : batch) body.append(body.length() > 1 ? "," : "").append(r.json);
      Answer a = ask("/v1/steps", body.append(']').toString(), 10000);
      int taken = a.status == 200 ? batch.size() : a.taken();
      if (taken < batch.size()) {
        if (!refused(batch.get(taken), a)) pause(100);
        else taken++;
      }
      batch.subList(0, taken).clear();
      synchronized (queue) {
        handled += taken;
        queue.notifyAll();
      }
    }
  }

  /** Reports whether a step was refused for good; else it is sent again. */
  private boolean refused(Report r, Answer a) {
    if (a.is("duplicate")) {
      r.run.done = "done".equals(a.body.get("state"));
      if (!r.run.done) r.json = r.json.replace(",\"once\":true", ""); // it came again while it is under way: another attempt
      return r.run.done;
    }
    if (!a.is("usage") && !a.is("too-large") && !a.is("refused") && !a.is("full")) return false;
    log("a step is not reported: " + a);
    return true;
  }

  private static String json(Run r, String kind, String step, String phase, String error, String flag) {
    return "{\"id\":" + Json.quote(r.id) + ",\"kind\":\"" + kind + "\",\"step\":" + Json.quote(step) + ",\"phase\":\"" + phase + '"'
        + (error == null ? "" : ",\"error\":" + Json.quote(error.substring(0, Math.min(error.length(), 500))))
        + (flag == null ? "" : ",\"" + flag + "\":true") + '}';
  }

  private static Collection<?> list(Object o) {
    return o == null ? new ArrayList<>() : (Collection<?>) o;
  }

  private static String encode(String s) {
    try {
      return URLEncoder.encode(s, "UTF-8");
    } catch (IOException e) {
      throw new IllegalStateException(e);
    }
  }

  /** Sleeps, also on a thread that was interrupted before, and keeps the interrupt. */
  private static void pause(long ms) {
    boolean interrupted = Thread.interrupted();
    try {
      Thread.sleep(ms);
    } catch (InterruptedException e) {
      interrupted = true;
    }
    if (interrupted) Thread.currentThread().interrupt();
  }

  private static final class Answer {
    int status; // 0: there was none
    String text = "";
    Map<String, Object> body = Json.object("");

    boolean is(String kind) {
      return kind.equals(body.get("kind"));
    }

    int taken() {
      Object n = body.get("taken");
      return n == null ? 0 : Integer.parseInt(n.toString());
    }

    @Override
    public String toString() {
      return body.containsKey("detail") ? body.get("detail").toString() : status + " " + text;
    }
  }

  /** Asks until the instance has an answer: it can be too busy for a moment. */
  private static Answer get(String path) {
    Answer a = ask(path, null, 0);
    while (a.status != 200) {
      pause(100);
      a = ask(path, null, 0);
    }
    return a;
  }

  private static Answer ask(String path, String body, int timeout) {
    Answer a = new Answer();
    try {
      HttpURLConnection c = (HttpURLConnection) new URL(ADDRESS + path).openConnection(Proxy.NO_PROXY);
      c.setConnectTimeout(2000);
      c.setReadTimeout(timeout);
      c.setRequestProperty("Authorization", "Bearer " + System.getenv("INTERLOK_HA_API_TOKEN"));
      if (body != null) {
        c.setDoOutput(true);
        c.setRequestProperty("Content-Type", "application/json");
        c.getOutputStream().write(body.getBytes(StandardCharsets.UTF_8));
      }
      a.status = c.getResponseCode();
      try (InputStream in = a.status < 400 ? c.getInputStream() : c.getErrorStream()) {
        if (in == null) return a; // an error without a body
        ByteArrayOutputStream all = new ByteArrayOutputStream();
        byte[] part = new byte[8192];
        for (int n = in.read(part); n >= 0; n = in.read(part)) all.write(part, 0, n);
        a.text = new String(all.toByteArray(), StandardCharsets.UTF_8).trim();
      }
      a.body = Json.object(a.text);
    } catch (IOException e) {
      a.status = 0;
      a.text = e.toString();
    }
    return a;
  }
}
