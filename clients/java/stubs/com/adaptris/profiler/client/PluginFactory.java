package com.adaptris.profiler.client;

public abstract class PluginFactory {
  public abstract ClientPlugin getPlugin();
}
