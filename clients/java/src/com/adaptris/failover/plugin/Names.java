package com.adaptris.failover.plugin;

import com.adaptris.core.AdaptrisMessage;
import java.nio.charset.StandardCharsets;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.ConcurrentSkipListSet;
import java.util.regex.Pattern;

/** Finds names for messages and steps that are the same in the adapter of the next master. */
final class Names {
  private static final Attachments<String> JMS_IDS = new Attachments<>();
  static final Pattern GENERATED = Pattern.compile("[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}");
  private static final String PROPERTY = "interlok.ha.id";
  /** Interlok's consumers of folders set this metadata. A later file of the same name has another time. */
  private static final String FILE_KEYS = "originalname,lastmodified";
  /** These workflows have had a message without a lasting name. */
  private static final Set<String> UNNAMED = new ConcurrentSkipListSet<>();

  private Names() {}

  /** Stores the id of a JMS message for the message that Interlok has made of it. */
  static void received(Object jms, AdaptrisMessage m) {
    String id = jms == null ? null : Getters.text(jms, "getJMSMessageID");
    if (id != null) JMS_IDS.put(m, id);
  }

  static boolean hasJmsId(AdaptrisMessage m) {
    return JMS_IDS.get(m) != null;
  }

  /**
   * Returns a name that is the same when the message is delivered again, or null if the message has none.
   *
   * <p>The id of a JMS message comes before metadata, because JMS carries metadata along: all parts of a file have the
   * name of that file. The name begins with the workflow, because what one has published can come in at another.
   */
  static String lasting(String workflow, AdaptrisMessage m) {
    String id = JMS_IDS.get(m);
    for (String keys : System.getProperty(PROPERTY, "").split(";")) {
      if (id == null) id = join(m, keys.split(","));
    }
    if (id == null) id = ofFile(m);
    return id == null ? null : fit(workflow + "/" + id);
  }

  /** Returns the name of a file, or null. Copies of one file in two subfolders are two messages. */
  private static String ofFile(AdaptrisMessage m) {
    String id = join(m, FILE_KEYS.split(","));
    return id == null ? null : InputFile.SUBFOLDER.get() + id;
  }

  /** Returns the name of a message without a lasting one. It has Interlok's id, which is usually new each time. */
  static String ofDelivery(String workflow, AdaptrisMessage m) {
    return fit(workflow + "/" + m.getUniqueId());
  }

  /** Notes that a workflow has received a message without a lasting name. */
  static void noteUnnamed(String workflow) {
    if (!UNNAMED.add(workflow)) return;
    Log.line("a message of " + workflow + " lacks the metadata that " + PROPERTY + " names, "
        + "so it is published again if it is delivered again");
  }

  /**
   * Returns the reason that a started adapter declares, which is empty if all its messages had lasting names. The
   * instance looks for the property's name in it, and then shows the advice unrecognised.
   */
  static String lack() {
    return UNNAMED.isEmpty() ? "" : PROPERTY + " names no metadata of a message in " + String.join(", ", UNNAMED);
  }

  /** Joins the values of metadata. It returns null if one is missing, because many messages may share the others. */
  private static String join(AdaptrisMessage m, String[] keys) {
    String id = null;
    for (String key : keys) {
      String value = key.trim().isEmpty() ? null : m.getMetadataValue(key.trim());
      if (value == null || value.isEmpty()) return null;
      id = id == null ? value : id + "/" + value;
    }
    return id;
  }

  /**
   * Returns the configured name of a service or producer, or else that of its class. An id that Interlok made up
   * differs after a restart.
   */
  static String step(Object component) {
    String id = Getters.text(component, "getUniqueId");
    if (id != null && !GENERATED.matcher(id).matches()) return fit(id);
    String name = component.getClass().getName();
    return name.substring(name.lastIndexOf('.') + 1);
  }

  /** Returns a name that the instance accepts and returns unchanged. It is valid UTF-8 of at most 750 bytes. */
  static String fit(String name) {
    return fit(name, 250);
  }

  /** Like {@link #fit(String)}, for a name of at most the given number of characters. */
  static String fit(String name, int most) {
    if (name.length() > most) {
      name = name.substring(0, most - 50) + UUID.nameUUIDFromBytes(name.getBytes(StandardCharsets.UTF_8));
    }
    return new String(name.getBytes(StandardCharsets.UTF_8), StandardCharsets.UTF_8); // replaces half a surrogate pair
  }
}
