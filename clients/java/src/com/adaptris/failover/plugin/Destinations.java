package com.adaptris.failover.plugin;

import com.adaptris.core.AdaptrisMessage;
import java.io.File;
import java.io.IOException;
import java.lang.reflect.Method;
import java.net.URL;
import java.util.Arrays;
import java.util.List;
import java.util.regex.Pattern;

/** Finds the file that a producer will write. Only such a publish is known to be final, and can be left out. */
final class Destinations {
  private static final String CORE = "com.adaptris.core.";
  /** These write a file as a whole. One that appends changes the file even if it has the payload already. */
  private static final List<String> WHOLE_FILE_WORKERS = Arrays.asList(
      "com.adaptris.fs.NioWorker", "com.adaptris.fs.StandardWorker", "com.adaptris.fs.OverwriteIfExistsWorker");

  /** Matches the time in the format of a file's name. It is the second argument, after the message's id. */
  private static final Pattern TIME = Pattern.compile("%2\\$|%<?[tT][a-zA-Z]");

  private Destinations() {}

  /** Returns the canonical file, or null in any doubt. It calls only classes that are known to have no side effect. */
  static File file(Object producer, AdaptrisMessage m, Object[] args) {
    if (!is(producer, "fs.FsProducer") || Getters.value(producer, "getEncoder") != null) return null;
    Object worker = Getters.value(producer, "getFsWorker");
    boolean writesWhole = worker != null && WHOLE_FILE_WORKERS.contains(worker.getClass().getName());
    if (!writesWhole && !appends(producer)) return null;
    Object creator = Getters.value(producer, "getFilenameCreator");
    if (!is(creator, "FormattedFilenameCreator") && !is(creator, "MetadataFileNameCreator")) return null;
    try {
      Object folder = folder(producer, m, args);
      if (folder == null) return null;
      Class<?> helper = Class.forName(CORE + "fs.FsHelper", true, producer.getClass().getClassLoader());
      Object url = helper.getMethod("createUrlFromString", String.class, boolean.class).invoke(null, folder, true);
      File parent = (File) helper.getMethod("createFileReference", URL.class).invoke(null, url);
      return new File(parent, (String) ask(creator, "createName", m)).getCanonicalFile();
    } catch (ReflectiveOperationException | IOException | RuntimeException e) {
      return null;
    }
  }

  static boolean appends(Object producer) {
    Object worker = Getters.value(producer, "getFsWorker");
    return worker != null && worker.getClass().getName().equals("com.adaptris.fs.AppendingFsWorker");
  }

  /** Reports whether the name of a file, which may be null, contains an id that Interlok made up for the message. */
  static boolean isNamedAfter(File file, AdaptrisMessage m) {
    String id = file == null ? null : m.getUniqueId();
    return id != null && file.getName().contains(id) && Names.GENERATED.matcher(id).matches();
  }

  /**
   * Reports whether the producer is expected to write another file at the next delivery. That is so if the path
   * contains the time, or an id that Interlok has made up for the message or its root.
   */
  static boolean changes(File file, Object producer, AdaptrisMessage m, Run r) {
    for (String id : new String[] {m.getUniqueId(), r.root.firstId}) {
      if (id != null && file.getPath().contains(id) && Names.GENERATED.matcher(id).matches()) return true;
    }
    String format = Getters.text(Getters.value(producer, "getFilenameCreator"), "getFilenameFormat");
    return format != null && TIME.matcher(format).find();
  }

  /** Returns the file that the message would be written to if it had the given id. */
  static File withId(File file, AdaptrisMessage m, String id) {
    return new File(file.getParentFile(), file.getName().replace(m.getUniqueId(), id));
  }

  /** Sets the metadata that the producer sets when it writes the file. */
  static void setMetadata(AdaptrisMessage m, File file) {
    m.addMetadata("producedname", file.getName());
    if (file.getParent() != null) m.addMetadata("fsProduceDir", file.getParent());
  }

  private static Object folder(Object producer, AdaptrisMessage m, Object[] args) throws ReflectiveOperationException {
    Object destination = args.length > 1 ? args[args.length - 1] : null;
    if (destination == null || destination == m) destination = Getters.value(producer, "getDestination");
    if (destination == null) return ask(producer, "endpoint", m); // Interlok 4 and later
    return is(destination, "ConfiguredProduceDestination") ? ask(destination, "getDestination", m) : null;
  }

  private static Object ask(Object o, String name, AdaptrisMessage m) throws ReflectiveOperationException {
    Method method = o.getClass().getMethod(name, AdaptrisMessage.class);
    return method.invoke(o, m);
  }

  private static boolean is(Object o, String name) {
    return o != null && o.getClass().getName().equals(CORE + name);
  }
}
