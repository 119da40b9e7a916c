package com.adaptris.core.http.jetty;

import com.adaptris.core.AdaptrisMessageConsumerImp;
import com.adaptris.core.DefaultAdaptrisMessageImp;
import com.adaptris.core.WorkflowImp;

public class BasicJettyConsumer extends AdaptrisMessageConsumerImp {
  public final BasicServlet servlet = new BasicServlet();

  public BasicJettyConsumer(WorkflowImp workflow) {
    super(workflow);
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
      response.status = 200;
    }
  }
}
