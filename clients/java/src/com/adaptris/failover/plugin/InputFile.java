package com.adaptris.failover.plugin;

import java.io.File;
import java.io.IOException;
import java.nio.file.Files;

/** A file that a consumer has in progress. Except where a field says otherwise, only the consumer's thread uses it. */
final class InputFile extends Work {
  static final ThreadLocal<InputFile> CURRENT = new ThreadLocal<>();
  /** This is the subfolder that a traversing consumer is reading, with a slash at its end. Otherwise it is empty. */
  static final ThreadLocal<String> SUBFOLDER = ThreadLocal.withInitial(() -> "");

  /** This is the file's name before the consumer renamed it. Any thread may read it. */
  final File original;
  /** The version is the same when this file is read again, and differs for a later file of the same name. */
  final String version;
  /** A restart sets this field on its own thread, if an interruption has to count as the message's own failure. */
  volatile boolean staysFailed;

  private File renamed; // It is null until the consumer has renamed the file.
  private boolean staysInPlace; // A non-deleting consumer has the file.
  private boolean triedToPutBack;
  private boolean failed;
  private boolean failedByInterrupt;
  private boolean failedInStop;

  InputFile(File original) {
    this.original = original;
    this.version = currentVersion();
  }

  /** Returns false, because an interrupted local file is renamed back to its original name, and is read again. */
  @Override
  boolean staysInFlight() {
    return false;
  }

  private String currentVersion() {
    return original.lastModified() + " " + original.length() + " " + original;
  }

  /** Hands this file back to its consumer if a stop has interrupted it, and reports whether it will be read again. */
  boolean handBackIfInterrupted() {
    if (!stopIsToBlame()) return false;

    // The owner of a file that stays in place may have replaced or removed it meanwhile.
    return staysInPlace ? version.equals(currentVersion()) : putBack();
  }

  void renamedTo(File name) {
    renamed = name;
  }

  void leaveInPlace() {
    staysInPlace = true;
  }

  boolean hasFailedByInterrupt() {
    return failedByInterrupt;
  }

  /** Records a failure. Call it after the error handler, because a stop can also interrupt that. */
  void fail() {
    if (stopIsToBlame()) failedByInterrupt = true;
    if (Lifecycle.ending || failedByInterrupt) failedInStop = true;
    failed = true;
  }

  /** A file that has failed before the stop may be the cause of a restart, and would cause another one. */
  private boolean stopIsToBlame() {
    return interrupted && !failed && !staysFailed;
  }

  /** Reports whether the consumer must not delete the given file, because that is this input and will be put back. */
  boolean spare(File file) {
    // A consumer of another vendor may have its own way to rename the file.
    if (renamed == null && failedInStop && file.getAbsolutePath().startsWith(original.getAbsolutePath())) {
      renamed = file;
    }
    return failedInStop && file.equals(renamed);
  }

  /** Restores the file's name if its message has failed during a stop. */
  void putBackIfDue() {
    if (failedInStop) putBack();
  }

  /** Reports whether it has restored the name. It tries only once, because the error handler takes over otherwise. */
  private boolean putBack() {
    if (renamed == null || triedToPutBack) return false;
    triedToPutBack = true;

    try {
      Files.move(renamed.toPath(), original.toPath()); // This fails if a new file has that name.
      Log.line(original + " is put back, because its message has failed during a stop");
      return true;
    } catch (IOException e) {
      Log.line(renamed + " cannot be put back, although its message has failed during a stop; "
          + "rename it to have it read, unless the error handler has stored the whole message: " + e);
      return false;
    }
  }
}
