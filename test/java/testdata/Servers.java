import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.net.InetAddress;
import java.sql.DriverManager;
import java.sql.ResultSet;
import java.sql.Statement;
import javax.jms.Connection;
import javax.jms.MessageConsumer;
import javax.jms.MessageProducer;
import javax.jms.Session;
import javax.jms.TextMessage;
import org.apache.activemq.ActiveMQConnectionFactory;
import org.apache.activemq.broker.BrokerService;
import org.apache.derby.drda.NetworkServerControl;

/**
 * Servers BROKER_PORT DATABASE_PORT: runs ActiveMQ and Derby. It reads the commands "send QUEUE TEXT" and "sql
 * STATEMENT" from its input. It prints "done TEXT" for each message in the queue done, "row TEXT" for each row that a
 * statement returns, and "ok" after each command.
 */
public class Servers {
  public static void main(String[] args) throws Exception {
    BrokerService broker = new BrokerService();
    broker.setUseJmx(false);
    broker.setPersistent(false);
    broker.addConnector("tcp://127.0.0.1:" + args[0]);
    broker.start();
    new NetworkServerControl(InetAddress.getByName("127.0.0.1"), Integer.parseInt(args[1])).start(null);
    Statement sql = DriverManager.getConnection("jdbc:derby:memory:shop;create=true").createStatement();

    Connection jms = new ActiveMQConnectionFactory("vm://localhost").createConnection();
    jms.start();
    new Thread(() -> printDone(jms)).start();
    Session session = jms.createSession(false, Session.AUTO_ACKNOWLEDGE);
    MessageProducer producer = session.createProducer(null);

    BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
    for (String line = input.readLine(); line != null; line = input.readLine()) {
      String[] words = line.split(" ");
      if (words[0].equals("send")) {
        producer.send(session.createQueue(words[1]), session.createTextMessage(words[2]));
      } else if (sql.execute(line.substring("sql ".length()))) {
        for (ResultSet rows = sql.getResultSet(); rows.next(); ) System.out.println("row " + rows.getString(1));
      }
      System.out.println("ok");
    }
    Runtime.getRuntime().halt(0);
  }

  static void printDone(Connection jms) {
    try {
      Session session = jms.createSession(false, Session.AUTO_ACKNOWLEDGE);
      MessageConsumer done = session.createConsumer(session.createQueue("done"));
      for (; ; ) System.out.println("done " + ((TextMessage) done.receive()).getText());
    } catch (Exception e) {
      throw new IllegalStateException(e);
    }
  }
}
