package com.adaptris.core.http.jetty;

import com.adaptris.core.AdaptrisMessageConsumerImp;
import com.adaptris.core.DefaultAdaptrisMessageImp;
import com.adaptris.core.WorkflowImp;
import java.util.concurrent.TimeUnit;

public class BasicJettyConsumer extends AdaptrisMessageConsumerImp {
  public final BasicServlet servlet = new BasicServlet();
  private final WorkflowImp workflow;

  public BasicJettyConsumer(WorkflowImp workflow) {
    super(workflow);
    this.workflow = workflow;
  }

  @Override
  public void start() {}

  @Override
  public void stop() {}

  public static class Response {
    public volatile int status;

    public void sendError(int status) {
      this.status = status;
    }
  }

  public class BasicServlet {
    public void service(String request, Response response) {
      processRequest(request, response);
    }

    private void processRequest(String request, Response response) {
      retrieveAdaptrisMessageListener().onAdaptrisMessage(new DefaultAdaptrisMessageImp(request));
      response.status = workflow.getInterceptors().isEmpty() ? 200 : awaitOtherThread();
    }

    /** Returns the status 202 after the request's timeout, or 0 if the server stops before that. */
    private int awaitOtherThread() {
      try {
        TimeUnit.SECONDS.sleep(20);
        return 202;
      } catch (InterruptedException e) {
        return 0;
      }
    }
  }
}
