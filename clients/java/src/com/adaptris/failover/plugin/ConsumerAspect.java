package com.adaptris.failover.plugin;

import java.lang.reflect.Field;
import java.util.List;
import java.util.concurrent.Callable;
import org.aspectj.lang.ProceedingJoinPoint;
import org.aspectj.lang.annotation.AfterReturning;
import org.aspectj.lang.annotation.Around;
import org.aspectj.lang.annotation.Aspect;
import org.aspectj.lang.annotation.Before;

/**
 * Tracks each input of a consumer as {@link Work} until its workflow has processed it. Before a workflow, consumer or
 * connection stops, this aspect waits for that work to end. {@link FileConsumerAspect} adds what only files need.
 */
@Aspect
public class ConsumerAspect {
  private static final String CORE = "com.adaptris.core.";
  private static final String WORKFLOW = "execution(void " + CORE + "WorkflowImp.";
  private static final String STOP_WORKFLOW = "(" + WORKFLOW + "requestStop()) || " + WORKFLOW + "requestClose()))";
  private static final String POOL = CORE + "PoolingWorkflow";
  private static final String SUBMIT = "withincode(* " + POOL + ".onMessage(..)) && call(* java.util.concurrent.*.";
  private static final String POLLER = CORE + "AdaptrisPollingConsumer";
  private static final String JETTY = CORE + "http.jetty.";
  private static final String ASYNC_INTERCEPTOR = JETTY + "JettyAsyncWorkflowInterceptor";
  private static final int SERVICE_UNAVAILABLE = 503;

  /** This is the poll that the current thread is running, or null. */
  private final ThreadLocal<Poll> polls = new ThreadLocal<>();

  /** One poll of a consumer. */
  private static final class Poll {
    /**
     * One poll can fetch several messages, and this field tracks the most recent one. That message counts as unfinished
     * until the consumer has confirmed or deleted it at its source.
     */
    Work latest;

    void endLatest() {
      if (latest != null) latest.end();
      latest = null;
    }
  }

  // Workflows

  @Around("execution(void " + CORE + "WorkflowImp+.onAdaptrisMessage(..)) && this(workflow)")
  public Object receive(ProceedingJoinPoint call, Object workflow) throws Throwable {
    Object consumer = Getters.value(workflow, "getConsumer");
    if (consumer == null) return call.proceed();

    // Each message of a poll counts as a new input, unless FileConsumerAspect already tracks it as a file.
    Intake intake = Intake.of(consumer);
    Poll poll = polls.get();
    if (poll != null && poll.latest == Work.current()) {
      poll.endLatest();
      poll.latest = intake.begin(new Work());
      poll.latest.enter();
    }

    Work current = Work.current();
    if (current != null && current.intake == intake) return call.proceed();
    return proceedAs(intake.begin(new Work()), call);
  }

  /**
   * Registers the work when a task is submitted to a pool, because a stop could miss a task whose thread has not begun
   * yet. Later versions of Interlok submit a Callable instead of a Runnable.
   */
  @Around(SUBMIT + "execute(Runnable)) || " + SUBMIT + "submit(java.util.concurrent.Callable))")
  public Object submit(ProceedingJoinPoint call) throws Throwable {
    Object task = call.getArgs()[0];
    Work work = Intake.of(Getters.value(call.getThis(), "getConsumer")).begin(new Work());
    try {
      return call.proceed(new Object[] {new Task(work, task)});
    } catch (Throwable e) {
      work.intake.end(work);
      throw e;
    }
  }

  /** Wraps a task of a pooling workflow, so that the worker's thread runs it as a {@link Work}. */
  private static final class Task implements Runnable, Callable<Object> {
    private final Work work;
    private final Object submitted;

    Task(Work work, Object submitted) {
      this.work = work;
      this.submitted = submitted;
    }

    @Override
    public void run() {
      work.enter();
      try {
        ((Runnable) submitted).run();
      } finally {
        work.end();
      }
    }

    @Override
    public Object call() throws Exception {
      work.enter();
      try {
        return ((Callable<?>) submitted).call();
      } finally {
        work.end();
      }
    }
  }

  /**
   * Waits for the messages in progress before Interlok stops the workflow. The wait has to come first, because Interlok
   * holds the workflow's lock during the stop, and a message needs that lock too.
   */
  @Around(STOP_WORKFLOW + " && !this(" + POOL + ") && this(workflow)")
  public Object stopWorkflow(ProceedingJoinPoint call, Object workflow) throws Throwable {
    return Stop.of(workflow).afterPolls(call);
  }

  /**
   * Waits for the worker threads of a pooling workflow before Interlok stops that workflow. Interlok holds the
   * workflow's lock during the stop. Unlike a standard workflow, a pooling workflow does not hold that lock for the
   * whole duration of a message. So without this wait, the stop would get the lock at once, and block any worker that
   * needs the lock later.
   */
  @Around(STOP_WORKFLOW + " && this(" + POOL + ") && this(workflow)")
  public Object stopPool(ProceedingJoinPoint call, Object workflow) throws Throwable {
    return Stop.of(workflow).afterPool(call, workflow);
  }

  // Consumers that poll

  @Around("execution(int " + POLLER + "+.processMessages()) && this(consumer)")
  public Object poll(ProceedingJoinPoint call, Object consumer) throws Throwable {
    if (polls.get() != null) return call.proceed(); // A subclass may call the method that it overrides.
    if (!Intake.of(consumer).isOpen()) return 0; // The result is the number of messages.

    Poll poll = new Poll();
    polls.set(poll);
    try {
      return call.proceed();
    } finally {
      polls.remove();
      poll.endLatest();
    }
  }

  /** Ends the poll early during a stop. A consumer calls the intercepted method between two inputs. */
  @Around("execution(boolean " + POLLER + ".continueProcessingMessages(..)) && this(consumer)")
  public Object continuePoll(ProceedingJoinPoint call, Object consumer) throws Throwable {
    Poll poll = polls.get();
    if (poll != null) poll.endLatest();
    return Intake.of(consumer).isOpen() ? call.proceed() : false;
  }

  /** Waits for a polling consumer's messages, because Interlok's own stop interrupts the consumer's thread. */
  @Around("execution(void " + POLLER + "+.stop()) && this(consumer)")
  public Object stopPolling(ProceedingJoinPoint call, Object consumer) throws Throwable {
    Intake.of(consumer).setStopped(true);
    return Stop.ofConsumer(consumer).afterPolls(call);
  }

  @Before("execution(void " + POLLER + "+.start()) && this(consumer)")
  public void startPolling(Object consumer) {
    Intake.of(consumer).setStopped(false);
  }

  // Consumers to which a broker or a caller sends the inputs

  /**
   * Waits for the messages in progress once the JMS connection has stopped. At that point the broker delivers nothing
   * new, but the consumers are still open, so a pooling workflow can still acknowledge its messages.
   */
  @AfterReturning("execution(void " + CORE + "jms.JmsConnection.stopConnection()) && this(connection)")
  public void stoppedJms(Object connection) {
    Stop.ofConnection(connection).awaitMessages();
  }

  /** Refuses a request with 503 while a stop is waiting, because the server would shut down before it could respond. */
  @Around("execution(void " + JETTY + "BasicJettyConsumer.BasicServlet.processRequest(*, *)) && this(servlet)"
      + " && args(*, response)")
  public Object serve(ProceedingJoinPoint call, Object servlet, Object response) throws Throwable {
    Object consumer = outerInstance(servlet);
    if (consumer == null) return call.proceed();

    Work request = new Work();
    if (!Intake.of(consumer).admit(request)) {
      response.getClass().getMethod("sendError", int.class).invoke(response, SERVICE_UNAVAILABLE);
      return null;
    }
    if (!isAnsweredElsewhere(consumer)) return proceedAs(request, call);

    // One workflow receives this request, and a second workflow sends the response. The second workflow may be stopped
    // first, and then no response comes. So a stop waits only for the message that the request creates, and not for the
    // response.
    request.intake.end(request);
    return call.proceed();
  }

  /** Reports whether the workflow of a Jetty consumer leaves its responses to another workflow. */
  private static boolean isAnsweredElsewhere(Object consumer) {
    Object workflow = Getters.value(consumer, "retrieveAdaptrisMessageListener");
    Object interceptors = workflow == null ? null : Getters.value(workflow, "getInterceptors");
    if (!(interceptors instanceof List)) return false;

    return ((List<?>) interceptors).stream().anyMatch(each -> each.getClass().getName().equals(ASYNC_INTERCEPTOR));
  }

  /** Waits for open requests first, because Jetty's stop closes the callers' sockets and interrupts its threads. */
  @Around("execution(void " + JETTY + "JettyConnection.stopConnection()) && this(connection)")
  public Object stopJetty(ProceedingJoinPoint call, Object connection) throws Throwable {
    return Stop.ofConnection(connection).afterRequests(call);
  }

  /** Waits for open requests when the consumer stops, because a shared or embedded server stops only after that. */
  @Around("execution(void " + JETTY + "BasicJettyConsumer.stop()) && this(consumer)")
  public Object stopServlet(ProceedingJoinPoint call, Object consumer) throws Throwable {
    return Stop.ofConsumer(consumer).afterRequests(call);
  }

  private static Object proceedAs(Work work, ProceedingJoinPoint call) throws Throwable {
    work.enter();
    try {
      return call.proceed();
    } finally {
      work.end();
    }
  }

  /** Returns the consumer to which a servlet belongs, or null. The servlet is an inner class of the consumer. */
  private static Object outerInstance(Object servlet) {
    try {
      Field outer = servlet.getClass().getDeclaredField("this$0");
      outer.setAccessible(true);
      return outer.get(servlet);
    } catch (ReflectiveOperationException e) {
      return null;
    }
  }
}
