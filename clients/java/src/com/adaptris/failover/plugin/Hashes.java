package com.adaptris.failover.plugin;

import com.adaptris.core.AdaptrisMessage;
import java.io.File;
import java.io.FileInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;

/** Makes hashes of payloads and texts. A hash is the first half of a SHA-256, in hexadecimal digits. */
final class Hashes {
  private static final String IN_MEMORY = "com.adaptris.core.DefaultAdaptrisMessageImp";
  private static final long MAX_PAYLOAD = 16 << 20; // bytes

  private Hashes() {}

  /** Returns the size of a payload that is in memory, and -1 for any other. Asking for that could read a stream. */
  static long size(AdaptrisMessage m) {
    return m != null && m.getClass().getName().equals(IN_MEMORY) ? m.getSize() : -1;
  }

  /** Returns the hash of a payload. It returns null, and reads nothing, if the payload is streamed or very large. */
  static String payload(AdaptrisMessage m) {
    long size = size(m);
    if (size < 0 || size > MAX_PAYLOAD) return null;
    try (InputStream in = m.getInputStream()) {
      return content(in, size);
    } catch (IOException e) {
      return null;
    }
  }

  /** Reports whether a file consists of the payload of a message. */
  static boolean hasPayload(File file, AdaptrisMessage m) {
    if (!file.isFile() || file.length() != size(m)) return false;
    try (InputStream in = new FileInputStream(file)) {
      return content(in, size(m)).equals(payload(m));
    } catch (IOException e) {
      return false;
    }
  }

  private static String content(InputStream in, long size) throws IOException {
    MessageDigest sha = sha();
    byte[] buffer = new byte[(int) Math.min(size + 1, 8192)];
    for (int n = in.read(buffer); n >= 0; n = in.read(buffer)) sha.update(buffer, 0, n);
    return hex(sha);
  }

  /** Returns the hash of a list of texts, or null if one of them is null. */
  static String of(String... texts) {
    MessageDigest sha = sha();
    for (String text : texts) {
      if (text == null) return null;
      sha.update((text.length() + ":" + text).getBytes(StandardCharsets.UTF_8));
    }
    return hex(sha);
  }

  private static MessageDigest sha() {
    try {
      return MessageDigest.getInstance("SHA-256");
    } catch (NoSuchAlgorithmException e) {
      throw new IllegalStateException("every Java has SHA-256", e);
    }
  }

  private static String hex(MessageDigest sha) {
    byte[] sum = sha.digest();
    char[] digits = new char[32];
    for (int i = 0; i < digits.length; i++) digits[i] = Character.forDigit(sum[i / 2] >> (i % 2 * 4) & 15, 16);
    return new String(digits);
  }
}
