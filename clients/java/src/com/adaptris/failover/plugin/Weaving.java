package com.adaptris.failover.plugin;

/**
 * Ends an adapter that interlok-ha runs and that AspectJ has not woven: it would publish without a fence.
 *
 * <p>Interlok loads the classes that META-INF/adaptris/XStreamAlias.properties names before it reads its configuration, with an agent or without.
 */
public final class Weaving {
  static {
    if (Instance.ADDRESS != null) check();
  }

  private Weaving() {}

  private static void check() {
    try {
      Class.forName("com.adaptris.core.WorkflowImp");
      if (!Instance.woven) {
        Log.refuseStart("Interlok's classes are not woven. Use aspectjweaver 1.9.22 or later, and start Java with "
            + "-javaagent:lib/aspectjweaver.jar -Dorg.aspectj.weaver.loadtime.configuration=META-INF/profiler-aop.xml");
      }
      Probe.run();
    } catch (ClassNotFoundException e) {
      // Interlok's launcher has a class loader of its own, whose classes an agent's jar cannot see.
      Log.refuseStart("Interlok is not on Java's class path, as with java -jar interlok-boot.jar. "
          + "Start it with -cp 'config:lib/*' com.adaptris.core.management.SimpleBootstrap, "
          + "as the script start.sh in docs/migrating-from-interlok.md#run-an-adapter does");
    } catch (LinkageError e) {
      Log.refuseStart("AspectJ cannot weave on this Java: use aspectjweaver 1.9.22 or later, "
          + "or add --add-opens java.base/java.lang=ALL-UNNAMED (" + e + ")");
    }
  }

  /** Has an advice like those of services and producers. It is a class of its own, because an old AspectJ breaks each class that it weaves. */
  private static final class Probe {
    static void run() {}
  }
}
