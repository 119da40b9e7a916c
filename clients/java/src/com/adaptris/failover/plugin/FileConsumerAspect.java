package com.adaptris.failover.plugin;

import java.io.File;
import java.io.IOException;
import java.nio.file.Files;
import org.aspectj.lang.ProceedingJoinPoint;
import org.aspectj.lang.annotation.Around;
import org.aspectj.lang.annotation.Aspect;
import org.aspectj.lang.annotation.Before;

/**
 * Keeps a stop from losing a file.
 *
 * <p>Interlok's file consumer goes on reading files while its workflow stops, and is then interrupted. It deletes the
 * file that it has at that moment, although the message fails. So the consumer first finishes its file here, and begins
 * no other one.
 */
@Aspect
public class FileConsumerAspect {
  private static final String WORKFLOW = "execution(void com.adaptris.core.WorkflowImp.";

  private final Attachments<Intake> intakes = new Attachments<>(); // by consumer; adding one needs the lock of this
  private final ThreadLocal<Consumed> current = new ThreadLocal<>();

  /** A file that a consumer has on this thread. */
  private static final class Consumed {
    final File file; // its name before the consumer renamed it
    final Intake intake;
    boolean failedInStop;

    Consumed(File file, Intake intake) {
      this.file = file;
      this.intake = intake;
    }
  }

  @Around("execution(int com.adaptris.core.fs.FsConsumerImpl+.processFile(java.io.File)) && this(consumer)"
      + " && args(file)")
  public Object consume(ProceedingJoinPoint call, Object consumer, File file) throws Throwable {
    if (current.get() != null) return call.proceed(); // a subclass has called the method that it overrides
    Intake intake = intakeOf(consumer);
    if (!intake.begin()) return 0; // the number of messages
    current.set(new Consumed(file, intake));
    try {
      return call.proceed();
    } finally {
      current.remove();
      intake.end();
    }
  }

  /** The wait precedes the stop, because that holds the workflow's lock, which a message needs too. */
  @Around("(" + WORKFLOW + "requestStop()) || " + WORKFLOW + "requestClose())) && this(workflow)")
  public Object stop(ProceedingJoinPoint call, Object workflow) throws Throwable {
    Object consumer = Getters.value(workflow, "getConsumer");
    if (consumer == null) return call.proceed();
    Intake intake = intakeOf(consumer);
    intake.close();
    try {
      // A message can restart its own workflow after an error, and would wait for itself.
      boolean byMessage = Thread.holdsLock(workflow) || current.get() != null && current.get().intake == intake;
      if (!byMessage) intake.awaitEnd();
      return call.proceed();
    } finally {
      intake.reopen();
    }
  }

  @Before(WORKFLOW + "handleBadMessage(com.adaptris.core.AdaptrisMessage))")
  public void fail() {
    Consumed c = current.get();
    if (c != null && (Lifecycle.ending || c.intake.isOverdue())) c.failedInStop = true;
  }

  /** Interlok interrupts a message that takes too long for a stop. Its file is kept for the next adapter. */
  @Around("execution(void com.adaptris.fs.FsWorker+.delete(java.io.File)) && args(renamed)")
  public Object delete(ProceedingJoinPoint call, File renamed) throws Throwable {
    Consumed c = current.get();
    if (c == null || !c.failedInStop || !renamed.getAbsolutePath().startsWith(c.file.getAbsolutePath())) {
      return call.proceed();
    }
    try {
      Files.move(renamed.toPath(), c.file.toPath()); // it fails if a new file has that name
      Log.line(c.file + " is put back, because its message has failed during a stop");
    } catch (IOException e) {
      Log.line(renamed + " is kept, because its message has failed during a stop; rename it to have it read: " + e);
    }
    return null;
  }

  private synchronized Intake intakeOf(Object consumer) {
    if (intakes.get(consumer) == null) intakes.put(consumer, new Intake());
    return intakes.get(consumer);
  }
}
