import com.adaptris.core.Channel;
import com.adaptris.core.ConnectionErrorHandler;
import com.adaptris.core.jms.JmsConnection;
import com.adaptris.core.management.UnifiedBootstrap;
import java.nio.file.Paths;

/** Outages FOLDER CASE: an adapter with two channels, which go down. It ends with 7 if the jar lets it live. */
public class Outages {
  public static void main(String[] args) throws Exception {
    Main.folder = Paths.get(args[0]);
    Channel first = UnifiedBootstrap.adapter.addChannel();
    Channel second = UnifiedBootstrap.adapter.addChannel();
    Main.boot();

    switch (args[1]) {
      case "reconnects":
      case "closed":
        second.requestStop();
        loseBroker(first, args[1].equals("reconnects"));
        Main.awaitFile("seen");
        outlastLimit();
        break;
      case "harmless":
        // One channel is down while the other one works.
        Thread restart = loseBroker(first, true);
        outlastLimit();
        first.brokerIsDown = false;
        restart.join();

        // Both are stopped by hand, and then lose their broker.
        first.requestStop();
        second.requestStop();
        loseBroker(first, true);
        outlastLimit();
        break;
      case "urls":
        new JmsConnection("plain", "tcp://a:61616").init();
        new JmsConnection("limited", "failover:(tcp://a:61616)?maxReconnectAttempts=5").init();
        new JmsConnection("endless", "failover:(tcp://a:61616)?jms.password=secret").init();
        new JmsConnection("endless", "failover:(tcp://a:61616)?jms.password=secret").init();
        new JmsConnection("negative", "failover:(tcp://a:61616)?maxReconnectAttempts=-1").init();
        new JmsConnection("startup", "failover://tcp://a:61616?startupMaxReconnectAttempts=5").init();
        break;
      default:
    }
    System.exit(7);
  }

  static Thread loseBroker(Channel channel, boolean restarts) {
    channel.brokerIsDown = true;
    Thread listener = new Thread(new ConnectionErrorHandler(channel, restarts)::handleConnectionException);
    listener.start();
    return listener;
  }

  /** Waits for longer than the tests' limit of one second. */
  static void outlastLimit() {
    Main.sleep(1700);
  }
}
