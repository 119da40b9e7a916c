package com.adaptris.core.http.jetty;

import com.adaptris.core.AdaptrisMessageProducer;

/** The base of the producers that answer an HTTP request. */
public abstract class ResponseProducerImpl implements AdaptrisMessageProducer {}
