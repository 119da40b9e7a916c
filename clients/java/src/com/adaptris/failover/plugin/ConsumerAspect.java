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
 * Follows each input from its consumer through its workflow as {@link Work}, and has the stops of workflows, consumers
 * and connections wait for it. {@link FileConsumerAspect} adds what only files need.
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

  /** This is the poll that a thread runs, or null. */
  private final ThreadLocal<Poll> polls = new ThreadLocal<>();

  /** One poll of a consumer. */
  private static final class Poll {
    /** This is the work on the latest message. It lasts until the consumer has confirmed or deleted its input. */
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

    // A message of a poll is a new input, unless FileConsumerAspect follows it already.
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

  /** A pool's work begins before its thread does, or a stop could miss it. Later versions submit a Callable. */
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

  /** Runs what a pool has submitted as a work. */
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

  /** The wait precedes the stop, because that holds the workflow's lock, which a message needs too. */
  @Around(STOP_WORKFLOW + " && !this(" + POOL + ") && this(workflow)")
  public Object stopWorkflow(ProceedingJoinPoint call, Object workflow) throws Throwable {
    return Stop.of(workflow).afterPolls(call);
  }

  /** A standard workflow's stop waits for its message at the lock. A pool's stop takes that lock from its workers. */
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

  /** A consumer calls this method between two inputs. */
  @Around("execution(boolean " + POLLER + ".continueProcessingMessages(..)) && this(consumer)")
  public Object continuePoll(ProceedingJoinPoint call, Object consumer) throws Throwable {
    Poll poll = polls.get();
    if (poll != null) poll.endLatest();
    return Intake.of(consumer).isOpen() ? call.proceed() : false;
  }

  /** A connection can also stop its consumers itself. */
  @Around("execution(void " + POLLER + ".stop()) && this(consumer)")
  public Object stopPolling(ProceedingJoinPoint call, Object consumer) throws Throwable {
    Intake.of(consumer).setStopped(true);
    return Stop.ofConsumer(consumer).afterPolls(call);
  }

  @Before("execution(void " + POLLER + "+.start()) && this(consumer)")
  public void startPolling(Object consumer) {
    Intake.of(consumer).setStopped(false);
  }

  // Consumers that are sent their inputs

  /** The broker delivers no more by now, and the consumers are still open, so a pool can confirm its messages. */
  @AfterReturning("execution(void " + CORE + "jms.JmsConnection.stopConnection()) && this(connection)")
  public void stoppedJms(Object connection) {
    Stop.ofConnection(connection).awaitMessages();
  }

  /** A request that arrives while a stop waits is refused, because the server would end before its response. */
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

    // The workflow that responds may stop first, so a stop waits only for the request's own message.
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

  /** The server's stop closes the sockets of its callers, and interrupts its threads. */
  @Around("execution(void " + JETTY + "JettyConnection.stopConnection()) && this(connection)")
  public Object stopJetty(ProceedingJoinPoint call, Object connection) throws Throwable {
    return Stop.ofConnection(connection).afterRequests(call);
  }

  /** A shared or embedded server stops after its consumers. */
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

  /** Returns the consumer whose inner class a servlet is, or null. */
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
