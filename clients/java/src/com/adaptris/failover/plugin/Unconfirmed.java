package com.adaptris.failover.plugin;

import java.nio.charset.StandardCharsets;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Base64;
import java.util.Deque;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.StringJoiner;

/**
 * Stores for the successor the ids of the JMS messages that have ended during a stop.
 *
 * <p>On a shared connection, Interlok closes a consumer before its message has ended, and then cannot confirm that
 * message. The rest of the stop can take minutes, so the message is not among those that have ended last.
 *
 * <p>The list is one entry of the cache, which the next such stop replaces. An old list does no harm, because a broker
 * does not use a JMSMessageID for another message.
 */
final class Unconfirmed {
  private static final String KEY = "interlok-ha-profiler/unconfirmed";
  /** So many of a workflow's last messages are listed. A consumer can confirm its messages until it is closed. */
  private static final int MAX_IDS = 1000;
  /** The workflows share so many characters. The entry then stays below the cache's limit of 1 MiB. */
  private static final int MAX_CHARS = 300_000;
  private static final int TIMEOUT_MS = 2000;
  private static final int READ_TRIES = 3;

  private static final Object SAVING = new Object(); // It guards saved, and keeps the writes in order.
  private static long saved; // This was the value of added before the last successful write.

  // Changes of the fields below are guarded by the class.
  private static final Map<String, Deque<String>> BY_WORKFLOW = new HashMap<>(); // The newest id comes first.
  private static volatile long added;

  private Unconfirmed() {}

  static synchronized void add(Run run) {
    Deque<String> ids = BY_WORKFLOW.computeIfAbsent(run.workflow, workflow -> new ArrayDeque<>());
    ids.addFirst(run.id);
    if (ids.size() > MAX_IDS) ids.removeLast();
    added++;
  }

  /** Tries once to store the list, if it has changed. */
  static void save() {
    synchronized (SAVING) {
      long count = added;
      if (count == saved) return;

      Instance.Answer answer = Instance.request("PUT", Inheritance.pathOf(KEY), toJson(), TIMEOUT_MS);
      if (answer.status == 200) {
        saved = count;
      } else {
        Log.rarely(KEY, "the next adapter may not recognise the JMS messages that end during this stop: " + answer);
      }
    }
  }

  /** Returns the ids that an earlier run of the command has stored. */
  static List<String> load() {
    Map<String, Object> entry = read().body;
    String value = String.valueOf(entry.get("value"));
    if ("base64".equals(entry.get("encoding"))) {
      value = new String(Base64.getDecoder().decode(value), StandardCharsets.UTF_8);
    }

    Object stored = Json.object(value).get("ids");
    List<String> ids = new ArrayList<>();
    if (stored instanceof List) {
      for (Object id : (List<?>) stored) ids.add(id.toString());
    }
    return ids;
  }

  /** Gives up after a few tries, because the list must not hold up messages on a master that lacks its slaves. */
  private static Instance.Answer read() {
    for (int tries = 1; ; tries++) {
      Instance.Answer answer = Instance.request(Inheritance.pathOf(KEY), null, TIMEOUT_MS);
      if (answer.status == 200 || answer.refused()) return answer;

      if (tries == READ_TRIES) {
        Log.line("JMS messages that have ended during the last stop may not be recognised: " + answer);
        return answer;
      }
      Instance.pause(100);
    }
  }

  private static synchronized String toJson() {
    StringJoiner json = new StringJoiner(",", "{\"ids\":[", "]}");
    for (Deque<String> ids : BY_WORKFLOW.values()) {
      int end = json.length() + MAX_CHARS / BY_WORKFLOW.size();
      for (String id : ids) {
        if (json.length() > end) break;
        json.add(Json.quote(id));
      }
    }
    return json.toString();
  }
}
