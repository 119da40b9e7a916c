package com.adaptris.core;

/** Lets a consumer acknowledge its message before the workflow has ended, as Interlok's JMS consumers do. */
public class ListenerCallbackHelper {
  public static AdaptrisMessage handleSuccessCallback(AdaptrisMessage msg) {
    Runnable callback = (Runnable) msg.getObjectHeaders().get("onSuccess");
    if (callback != null) callback.run();
    return msg;
  }
}
