package com.adaptris.failover.plugin;

import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Measures for how long all channels of an adapter have been down, against the limit in interlok.ha.outage. */
final class Outage {
  private static final String PROPERTY = "interlok.ha.outage";
  /** Matches a time such as 90s or 1h30m. A bare number means milliseconds, as in the settings of interlok-ha. */
  private static final Pattern TIME =
      Pattern.compile("(?:(\\d{1,9})h)?(?:(\\d{1,9})m)?(?:(\\d{1,9})s)?(?:(\\d{1,9})(?:ms)?)?");
  /** These are the units of the groups in TIME. */
  private static final TimeUnit[] UNITS = {TimeUnit.HOURS, TimeUnit.MINUTES, TimeUnit.SECONDS, TimeUnit.MILLISECONDS};
  /** Matches the option that limits the reconnects of a failover: URL. The option's default, -1, means no limit. */
  private static final Pattern GIVES_UP = Pattern.compile("maxReconnectAttempts=\\d");

  private final Set<String> warned = ConcurrentHashMap.newKeySet(); // A warning was logged for these connections.
  private final String setting = System.getProperty(PROPERTY, "").trim();
  private final long limitMs = millis(setting); // The value 0 means no limit.
  private long workedAt = System.nanoTime(); // Only the thread that calls isOverdue uses it.

  /** Reads the property, and ends Java if it is invalid. Call it once Interlok has applied bootstrap.properties. */
  Outage() {
    if (limitMs != 0 && limitMs < 1000) {
      Log.refuseStart(PROPERTY + " is " + Json.quote(setting) + ", which is not a time of at least 1s. "
          + "Write -D" + PROPERTY + "=5m in the start script, or remove the property");
    }
  }

  /** Returns the length of a time, or -1 if the text is none. */
  static long millis(String text) {
    if (text.equals("off")) return 0;
    Matcher parts = TIME.matcher(text);
    if (!parts.matches()) return -1;

    long sum = 0;
    for (int i = 0; i < UNITS.length; i++) {
      String number = parts.group(i + 1);
      if (number != null) sum += UNITS[i].toMillis(Long.parseLong(number));
    }
    return sum;
  }

  /**
   * Warns if the client library of a JMS connection is set to retry a lost broker for ever. The channel then stays up
   * while its broker is down, so this class never notices the outage.
   */
  void warnIfHiddenBy(Object connection) {
    Object vendor = Getters.value(connection, "getVendorImplementation");
    String url = vendor == null ? null : Getters.text(vendor, "retrieveBrokerDetailsForLogging");
    if (limitMs == 0 || url == null || !url.contains("failover:") || GIVES_UP.matcher(url).find()) return;

    // The URL is not printed, because it may contain a password.
    String name = Names.step(connection);
    if (!warned.add(name)) return;
    Log.line(PROPERTY + " cannot notice that the connection " + name + " has lost its broker, because its failover: "
        + "URL reconnects for ever. Add the option maxReconnectAttempts, "
        + "as in failover:(tcp://broker:61616)?maxReconnectAttempts=5");
  }

  /** Records the present state of the channels, and reports whether they have been down for too long. */
  boolean isOverdue(boolean allDown) {
    if (!allDown) workedAt = System.nanoTime();
    return allDown && limitMs > 0 && TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - workedAt) > limitMs;
  }

  /** Returns the end of the reason that status shows. The instance finds the property in it, and adds a command. */
  String advice() {
    String now = ", and no other one works; a switchover moves the service now, and ";
    if (limitMs > 0) return now + PROPERTY + " does so after " + setting;
    return now + "-D" + PROPERTY + "=5m in the adapter's start script would do so after 5 minutes";
  }

  String failure() {
    return "all its channels went down, and none has started again within " + PROPERTY + "=" + setting;
  }
}
