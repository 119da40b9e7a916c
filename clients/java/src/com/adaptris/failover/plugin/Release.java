package com.adaptris.failover.plugin;

/** The rule by which this jar and an instance decide whether they work together. PROTOCOL.md describes it. */
final class Release {
  // These have the values of internal/release/release.go.
  static final String VERSION = "0.16.0";
  static final int LEVEL = 17;

  static final String VERSION_HEADER = "Interlok-Ha-Version";
  static final String LEVEL_HEADER = "Interlok-Ha-Level";

  private Release() {}

  /** Ends this process if the instance does not work with this jar. It waits until the instance answers. */
  static void greet() {
    Instance.Answer a = Instance.get("/v1/openapi.json");
    if (a.status == 409) Log.refuseStart(a.toString()); // The instance refuses this jar.

    // An instance that is stopping sends an empty answer.
    boolean isOlder = a.level == null ? a.text.contains("\"openapi\"") : Integer.parseInt(a.level) < LEVEL;
    if (isOlder) {
      Log.refuseStart("the instance has interlok-ha " + (a.version == null ? "of an early release" : a.version)
          + ", which is too old for this program; upgrade the instances first, and then the programs");
    }
  }
}
