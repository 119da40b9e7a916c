package com.adaptris.failover.plugin;

import java.lang.reflect.Method;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;

/** Calls getters that only some classes or versions of Interlok have. */
final class Getters {
  private static final ClassValue<Map<String, Optional<Method>>> FOUND =
      new ClassValue<Map<String, Optional<Method>>>() {
        @Override
        protected Map<String, Optional<Method>> computeValue(Class<?> type) {
          return new ConcurrentHashMap<>();
        }
      };

  private Getters() {}

  /** Returns null if there is no such getter, or if it fails. */
  static Object value(Object o, String getter) {
    Optional<Method> method = FOUND.get(o.getClass()).computeIfAbsent(getter, name -> find(o.getClass(), name));
    try {
      return method.isPresent() ? method.get().invoke(o) : null;
    } catch (ReflectiveOperationException | RuntimeException e) {
      return null;
    }
  }

  /** Returns null unless the getter returns a text that is not empty. */
  static String text(Object o, String getter) {
    Object value = value(o, getter);
    return value instanceof String && !value.equals("") ? (String) value : null;
  }

  private static Optional<Method> find(Class<?> type, String name) {
    try {
      Method method = type.getMethod(name);
      method.setAccessible(true); // the class may not be public
      return Optional.of(method);
    } catch (NoSuchMethodException | RuntimeException | LinkageError e) {
      return Optional.empty();
    }
  }
}
