package com.adaptris.failover.plugin;

import java.util.Map;

/** The rule by which this jar and an instance decide whether they work together. PROTOCOL.md describes it. */
final class Release {
  // These have the values of internal/release/release.go.
  static final String VERSION = "0.14.0";
  static final int LEVEL = 14;
  static final String OLDEST_VERSION = "0.13.0";
  static final int OLDEST_LEVEL = 13;

  static final String VERSION_HEADER = "Interlok-Ha-Version";
  static final String LEVEL_HEADER = "Interlok-Ha-Level";

  private Release() {}

  /** Ends this process if the instance does not work with this jar. It waits until the instance answers. */
  static void greet() {
    Instance.Answer a = Instance.get("/v1/openapi.json");
    if (a.status == 409) Log.refuseStart(a.toString()); // The instance refuses this jar.

    if (a.level == null) checkUnannounced(a);
    else if (Integer.parseInt(a.level) < OLDEST_LEVEL) refuse(a.version);
  }

  /**
   * UPGRADE(0.13.0): That release announces no level. Its OpenAPI document distinguishes it from all earlier ones,
   * because it has added the parameter serviceWaitMs.
   */
  private static void checkUnannounced(Instance.Answer document) {
    if (!document.text.contains("\"openapi\"") || document.text.contains("\"serviceWaitMs\"")) return;

    Object instance = Instance.get("/v1/status").body.get("instance");
    refuse(instance instanceof Map ? ((Map<?, ?>) instance).get("version") : null);
  }

  private static void refuse(Object version) {
    Log.refuseStart("the instance has interlok-ha " + (version == null ? "before " + OLDEST_VERSION : version)
        + ", but this program has " + VERSION + " and works only with " + OLDEST_VERSION + " or later; "
        + "upgrade interlok-ha on every machine, and restart it");
  }
}
