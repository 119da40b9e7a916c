package com.adaptris.failover.plugin;

/** Recognises the services that may change something outside the adapter without a producer. */
final class Effects {
  private static final String CORE = "com.adaptris.core.";
  /** These services of the core run the user's code or write files, although they have no connection. */
  private static final String[] ACTING = {
    CORE + "services.EmbeddedScriptingService",
    CORE + "services.ScriptingService",
    CORE + "services.duplicate.",
    CORE + "services.metadata.CheckUniqueMetadataValueService",
    CORE + "services.metadata.SimpleSequenceNumberService",
    CORE + "services.metadata.WriteMetadataToFilesystem",
    CORE + "services.system.",
  };

  private enum Kind { PURE, ACTS, ACTS_IF_CONNECTED }

  private static final ClassValue<Kind> KINDS = new ClassValue<Kind>() {
    @Override
    protected Kind computeValue(Class<?> type) {
      String name = type.getName();
      if (beginsWithAny(name, System.getProperty("interlok.ha.pure", "").split(","))) return Kind.PURE;
      return name.startsWith(CORE) && !beginsWithAny(name, ACTING) ? Kind.ACTS_IF_CONNECTED : Kind.ACTS;
    }
  };

  private Effects() {}

  static boolean arePossible(Object service) {
    Kind kind = KINDS.get(service.getClass());
    if (kind != Kind.ACTS_IF_CONNECTED) return kind == Kind.ACTS;
    if (Getters.value(service, "getProducer") != null) return false; // the producer has a fence of its own
    Object connection = Getters.value(service, "getConnection");
    return connection != null && !connection.getClass().getName().equals(CORE + "NullConnection");
  }

  /** Waits until the next master would list the step as in doubt, which the question mark stands for. */
  static void fence(Run r, String step) {
    fenceWhole(r);
    Reports.fence(r, new Run.Publish(step + "?", null));
    Reports.ended(r, "producer", step + "?", null);
  }

  /** Puts the splitter in doubt before the first effect of its parts, because a finished part is not listed. */
  static void fenceWhole(Run part) {
    if (part.whole == null) return;
    synchronized (part.whole.fencedSplitters) { // the other parts of a pool have to wait for this fence too
      if (!part.whole.ended && part.whole.fencedSplitters.add(part.splitter)) fence(part.whole, part.splitter);
    }
  }

  private static boolean beginsWithAny(String name, String[] prefixes) {
    for (String prefix : prefixes) {
      if (!prefix.trim().isEmpty() && name.startsWith(prefix.trim())) return true;
    }
    return false;
  }
}
