package com.adaptris.failover.plugin;

/**
 * Recognises services that may change something outside the adapter. Any service may, so no advice depends on this
 * class. Only a splitter and a service with a connection are fenced.
 */
final class Effects {
  private static final String CORE = "com.adaptris.core.";
  /** These services of the core run the user's code or write files, although they have no connection. */
  private static final String[] ACTING = {
    CORE + "http.jetty.retry.",
    CORE + "services.EmbeddedScriptingService",
    CORE + "services.ScriptingService",
    CORE + "services.duplicate.",
    CORE + "services.jmx.",
    CORE + "services.metadata.CheckUniqueMetadataValueService",
    CORE + "services.metadata.SimpleSequenceNumberService",
    CORE + "services.metadata.WriteMetadataToFilesystem",
    CORE + "services.path.XPathService",
    CORE + "services.system.",
  };

  private static final long CANCEL_CHECK_NANOS = 1_000_000_000L;

  private Effects() {}

  /** Reports whether a service has a connection, and no producer that is fenced in its place. */
  static boolean isConnected(Object service) {
    Object connection = Getters.value(service, "getConnection");
    if (connection == null || Getters.value(service, "getProducer") != null) return false;
    return !connection.getClass().getName().equals(CORE + "NullConnection");
  }

  /** Reports whether a service may store the id of its message outside the adapter. */
  static boolean mayStoreId(Object service) {
    String name = service.getClass().getName();
    for (String prefix : ACTING) {
      if (name.startsWith(prefix)) return true;
    }
    return !name.startsWith(CORE) || isConnected(service);
  }

  /**
   * Waits until the next master would list a service as in doubt. One fence of the root message serves all its parts,
   * except those that outlive it.
   */
  static void fenceService(Run r, String step) {
    fence(r.root.ended ? r : r.root, step, Long.MAX_VALUE);
  }

  /**
   * Waits until the next master would list the splitter of a part as in doubt. It goes to the root message, because a
   * finished part is not listed. The fence is repeated, because only its answer shows that the message is cancelled.
   */
  static void fenceSplitter(Run part) {
    fence(part.root, part.splitter, CANCEL_CHECK_NANOS);
  }

  private static void fence(Run listed, String step, long validNanos) {
    synchronized (listed.fenced) { // parts on other threads have to wait for this fence too
      Long last = listed.fenced.get(step);
      boolean isValid = last != null && System.nanoTime() - last < validNanos;
      if (listed.ended || isValid) return;

      Reports.fence(listed, new Run.Publish(step + "?", null));
      if (!listed.isCancelled()) Reports.marked(listed, step + "?");
      listed.fenced.put(step, System.nanoTime());
    }
  }
}
