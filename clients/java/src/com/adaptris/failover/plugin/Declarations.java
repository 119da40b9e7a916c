package com.adaptris.failover.plugin;

import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.Proxy;
import java.net.Socket;
import java.net.URI;
import java.nio.charset.StandardCharsets;

/** Declares the adapter's state to the instance, which otherwise knows only that Java runs. */
final class Declarations {
  static final String STARTING = "starting";
  static final String STARTED = "started";
  static final String STOPPING = "stopping";
  static final String FAILED = "failed";

  private static final String PATH = "/v1/service";
  private static final int TIMEOUT_MS = 2000;

  // The field below is guarded by the class.
  private static String accepted = ""; // the last declaration that the instance has accepted

  private Declarations() {}

  /** Sends a state once, unless the instance has it already. A stop is sent again to prolong it. */
  static synchronized void send(String state, String reason) {
    boolean prolongs = state.equals(STOPPING) && !Lifecycle.waitsAtFence();
    String body = "{\"state\":\"" + state + "\",\"reason\":" + Json.quote(Names.fit(reason, 600)) + "}";
    if (Instance.ADDRESS == null || body.equals(accepted) && !prolongs) return;
    Instance.Answer a = Instance.request(PATH, body, TIMEOUT_MS);
    if (a.status == 200) {
      accepted = body;
      Payloads.limit = Integer.parseInt(a.body.getOrDefault("maxPayload", "0").toString());
    }
  }

  /**
   * Declares the start before Interlok is loaded. Java's HTTP client would read its system properties now, and so miss
   * those that bootstrap.properties sets.
   */
  static void sendFirst() {
    if (Instance.ADDRESS == null) return;
    URI instance = URI.create(Instance.ADDRESS);
    String body = "{\"state\":\"" + STARTING + "\"}";
    String request = "POST " + PATH + " HTTP/1.0\r\nHost: " + instance.getAuthority()
        + "\r\nAuthorization: Bearer " + System.getenv("INTERLOK_HA_API_TOKEN")
        + "\r\n" + Release.VERSION_HEADER + ": " + Release.VERSION
        + "\r\n" + Release.LEVEL_HEADER + ": " + Release.LEVEL
        + "\r\nContent-Type: application/json\r\nContent-Length: " + body.length() + "\r\n\r\n" + body;
    try (Socket socket = new Socket(Proxy.NO_PROXY)) {
      socket.connect(new InetSocketAddress(instance.getHost(), instance.getPort()), TIMEOUT_MS);
      socket.setSoTimeout(TIMEOUT_MS);
      socket.getOutputStream().write(request.getBytes(StandardCharsets.UTF_8));
      socket.getInputStream().read();
    } catch (IOException e) {
      // The start is declared again before the adapter waits for mastership.
    }
  }
}
