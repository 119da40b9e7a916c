package com.adaptris.failover.plugin;

import java.lang.ref.ReferenceQueue;
import java.lang.ref.WeakReference;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;

/**
 * Stores a value for each message object, until that is garbage. The object metadata of the message would not do,
 * because services can copy it to their output.
 */
final class Attachments<V> {
  private final Map<Key, V> values = new ConcurrentHashMap<>();
  private final ReferenceQueue<Object> garbage = new ReferenceQueue<>();

  /** Compares messages by identity. */
  private static final class Key extends WeakReference<Object> {
    private final int hash;

    Key(Object message, ReferenceQueue<Object> queue) {
      super(message, queue);
      hash = System.identityHashCode(message);
    }

    @Override
    public int hashCode() {
      return hash;
    }

    @Override
    public boolean equals(Object other) {
      Object message = get();
      return other == this || message != null && message == ((Key) other).get();
    }
  }

  V get(Object message) {
    return message == null ? null : values.get(new Key(message, null));
  }

  List<V> values() {
    return new ArrayList<>(values.values());
  }

  void put(Object message, V value) {
    for (Object key = garbage.poll(); key != null; key = garbage.poll()) values.remove(key);
    values.put(new Key(message, garbage), value);
  }
}
