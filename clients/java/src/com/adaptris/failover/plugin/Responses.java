package com.adaptris.failover.plugin;

import com.adaptris.core.AdaptrisMessage;
import java.util.Locale;

/** Recognises a producer that answers the caller. Each caller needs its answer, and no successor can give it. */
final class Responses {
  private static final String REPLY_TO = "JMSReplyTo"; // key of object metadata
  private static final String REPLY_TO_3 = "jmsreplyto"; // the same key in Interlok 3
  private static final String SOCKET = "socketobject"; // key of object metadata
  private static final String[] JMS_ENDPOINTS = {"getQueue", "getTopic", "getEndpoint"};

  private Responses() {}

  /** Reports whether a call of the producer with these arguments is a response. */
  static boolean is(Object producer, AdaptrisMessage m, Object[] args, Run r) {
    if (m == null) return false;
    return producer == r.root.replyProducer || usesCallersConnection(producer, m) || answersJms(producer, m, args);
  }

  /** Reports whether a caller waits for an answer to a message that has just come in. */
  static boolean awaited(AdaptrisMessage m) {
    for (String key : new String[] {"jettyWrapper", "jettyresponse", REPLY_TO, REPLY_TO_3, SOCKET}) {
      if (m.getObjectHeaders().get(key) != null) return true;
    }
    return false;
  }

  private static boolean usesCallersConnection(Object producer, AdaptrisMessage m) {
    for (Class<?> type = producer.getClass(); type != null; type = type.getSuperclass()) {
      String name = type.getName();
      if (name.startsWith("com.adaptris.core.http.jetty.ResponseProducer")) return true;
      if (name.equals("com.adaptris.core.socket.SocketProducer")) return m.getObjectHeaders().containsKey(SOCKET);
    }
    return false;
  }

  private static boolean answersJms(Object producer, AdaptrisMessage m, Object[] args) {
    Object replyTo = m.getObjectHeaders().get(REPLY_TO);
    if (replyTo == null) replyTo = m.getObjectHeaders().get(REPLY_TO_3);
    if (replyTo == null) return false;
    for (Object arg : args) {
      if (arg == replyTo || isReplyDestination(arg)) return true;
    }
    for (String getter : JMS_ENDPOINTS) {
      String endpoint = Getters.text(producer, getter);
      if (endpoint != null && endpoint.toLowerCase(Locale.ROOT).contains("{" + REPLY_TO_3 + "}")) return true;
    }
    return isReplyDestination(Getters.value(producer, "getDestination"));
  }

  private static boolean isReplyDestination(Object o) {
    return o != null && o.getClass().getName().equals("com.adaptris.core.jms.JmsReplyToDestination");
  }
}
