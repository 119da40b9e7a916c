package com.adaptris.failover.plugin;

import com.adaptris.core.AdaptrisMessage;
import java.io.DataInputStream;
import java.io.IOException;
import java.util.Base64;

/** Reads the payloads that the instance keeps with failover.profiler.payload. */
final class Payloads {
  /** The size of the largest payload that the instance keeps, in bytes. It is 0 if the instance keeps none. */
  static volatile int limit;

  private Payloads() {}

  /** Returns the payload in base64, or an empty text if it is not kept. */
  static String of(Run r, AdaptrisMessage m) {
    if (limit == 0) return "";
    long size = Hashes.size(m);
    if (size < 0) return leaveOut(r, "it is file-backed or multi-payload");
    if (size > limit) return leaveOut(r, "it has " + size + " bytes, and the limit is " + limit);
    byte[] payload = new byte[(int) size];
    try (DataInputStream in = new DataInputStream(m.getInputStream())) {
      in.readFully(payload);
    } catch (IOException e) {
      return leaveOut(r, e.toString());
    }
    return Base64.getEncoder().encodeToString(payload);
  }

  /** Warns that a payload is not kept, and returns an empty text. */
  static String leaveOut(Run r, String why) {
    Log.rarely("payload", "the payload of " + r.id + " is not kept, and others may not be: " + why);
    return "";
  }
}
