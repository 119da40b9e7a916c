package com.adaptris.core.http.jetty;

/** Makes each request wait for a response from another workflow. In these tests that response never comes. */
public class JettyAsyncWorkflowInterceptor {}
