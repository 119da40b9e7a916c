package com.adaptris.failover.plugin;

import com.adaptris.core.AdaptrisMessage;
import java.lang.reflect.Method;
import java.nio.charset.StandardCharsets;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import java.util.regex.Pattern;

/** Finds names for messages and steps that are the same in the adapter of the next master. */
final class Names {
  private static final String JMS_ID = "interlok.ha.jms"; // key of the object metadata that has the JMSMessageID
  private static final Pattern GENERATED = Pattern.compile("[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}");
  private static final Set<String> WARNED = ConcurrentHashMap.newKeySet(); // workflows that had a message without a lasting id

  private Names() {}

  /** Stores the id of a JMS message in the message that Interlok has made of it. */
  @SuppressWarnings("unchecked")
  static void received(Object jms, AdaptrisMessage m) {
    String id = get(jms, "getJMSMessageID");
    if (id != null) m.getObjectMetadata().put(JMS_ID, id);
  }

  /**
   * Returns an id that is the same when the message is delivered again, and that no other message has. Interlok's own id is the last resort,
   * because it is usually new at each delivery.
   *
   * <p>The id of a JMS message comes before metadata, because JMS carries metadata along: all parts of a file have the name of that file.
   */
  static String message(String workflow, AdaptrisMessage m) {
    Object jms = m.getObjectMetadata().get(JMS_ID);
    if (jms != null) return jms.toString();
    for (String keys : System.getProperty("interlok.ha.id", "").split(";")) {
      String id = join(m, keys.split(","));
      if (id != null) return id;
    }
    if (WARNED.add(workflow))
      Instance.log("a message of " + workflow + " lacks the metadata that interlok.ha.id names, so it is published again if it is delivered again");
    return m.getUniqueId();
  }

  /** Joins the values of metadata. It returns null if one is missing, because the others alone may be the same for many messages. */
  private static String join(AdaptrisMessage m, String[] keys) {
    String id = null;
    for (String key : keys) {
      String value = key.trim().isEmpty() ? null : m.getMetadataValue(key.trim());
      if (value == null || value.isEmpty()) return null;
      id = id == null ? value : id + "/" + value;
    }
    return id;
  }

  /** Returns the configured name of a service or producer, or else that of its class: an id that Interlok made up differs after a restart. */
  static String step(Object component) {
    String id = get(component, "getUniqueId");
    if (id != null && !GENERATED.matcher(id).matches()) return fit(id);
    String name = component.getClass().getName();
    return name.substring(name.lastIndexOf('.') + 1);
  }

  /** Returns a name that the instance accepts and returns unchanged. It is valid UTF-8, and has less than 1 KiB. */
  static String fit(String name) {
    if (name.length() > 250) name = name.substring(0, 200) + UUID.nameUUIDFromBytes(name.getBytes(StandardCharsets.UTF_8));
    return new String(name.getBytes(StandardCharsets.UTF_8), StandardCharsets.UTF_8); // replaces half a surrogate pair
  }

  /** Calls a getter. It returns null if there is no such getter, or if the text is empty. */
  private static String get(Object o, String getter) {
    try {
      Method method = o.getClass().getMethod(getter);
      method.setAccessible(true); // the class may not be public
      String text = (String) method.invoke(o);
      return text == null || text.isEmpty() ? null : text;
    } catch (ReflectiveOperationException | RuntimeException e) {
      return null;
    }
  }
}
