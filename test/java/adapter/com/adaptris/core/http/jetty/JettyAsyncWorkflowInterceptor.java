package com.adaptris.core.http.jetty;

/** Has each request wait for a response from another workflow. In these tests none ever comes. */
public class JettyAsyncWorkflowInterceptor {}
