package com.adaptris.failover.plugin;

/**
 * Allows this jar to be named with -javaagent, so that Java refuses to start where the jar is missing. Without the jar nothing makes a warm adapter
 * wait, and it would work on a slave too.
 */
public final class Agent {
  private Agent() {}

  public static void premain(String options) {
    Declarations.sendFirst();
  }
}
