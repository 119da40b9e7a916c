import javax.management.ObjectName;
import javax.management.remote.JMXConnector;
import javax.management.remote.JMXConnectorFactory;
import javax.management.remote.JMXServiceURL;

/** StopByJmx URL: stops the adapter of adapter.xml, as Interlok's web UI does. */
public class StopByJmx {
  public static void main(String[] args) throws Exception {
    try (JMXConnector jmx = JMXConnectorFactory.connect(new JMXServiceURL(args[0]))) {
      ObjectName adapter = new ObjectName("com.adaptris:type=Adapter,id=shop");
      jmx.getMBeanServerConnection().invoke(adapter, "requestStop", null, null);
    }
  }
}
