package com.adaptris.failover.plugin;

import com.adaptris.profiler.client.ClientPlugin;
import com.adaptris.profiler.client.EventReceiver;
import com.adaptris.profiler.client.PluginFactory;
import java.util.Collections;
import java.util.List;

/**
 * The plug-in that adp-profiler.properties names. Interlok's profiler calls a plug-in only after a step has ended, which is too late for a fence, so
 * {@link MessageAspect} does the work and this plug-in receives nothing.
 */
public class FailoverInterlokPluginFactory extends PluginFactory {
  private final ClientPlugin plugin = new Plugin();

  @Override
  public ClientPlugin getPlugin() {
    return plugin;
  }

  /** The profiler's interface had other methods in each of 3.0, 3.3 and 3.9, so none has {@code @Override}. */
  private static final class Plugin implements ClientPlugin {
    public List<EventReceiver> getReceivers() {
      return Collections.emptyList();
    }

    public void init() {}

    public void start() {}

    public void stop() {}

    public void close() {}

    public void init(Object adapter) {}

    public void start(Object adapter) {}

    public void stop(Object adapter) {}

    public void close(Object adapter) {}
  }
}
