import java.lang.reflect.Method;
import java.util.Random;

/** Times: checks the parser of interlok.ha.outage, and ends with an error if that is wrong. */
public class Times {
  public static void main(String[] args) throws Exception {
    for (String text : new String[] {"", "0", "off"}) want(text, 0);
    for (String text : new String[] {"-5m", "5 min", "s", "1s1h", "99999999999999999999h"}) want(text, -1);
    for (String text : new String[] {"5m", "300s", "300000", "300000ms"}) want(text, 300_000);

    Random random = new Random(1);
    for (int i = 0; i < 2000; i++) {
      long seconds = random.nextInt(Integer.MAX_VALUE);
      want(seconds / 3600 + "h" + seconds / 60 % 60 + "m" + seconds % 60 + "s", seconds * 1000);

      StringBuilder noise = new StringBuilder();
      random.ints(random.nextInt(30), 0, 10).forEach(n -> noise.append("01999hms-.".charAt(n)));
      if (millis(noise.toString()) < -1) throw new AssertionError(noise + " overflows");
    }
  }

  static void want(String text, long want) throws Exception {
    if (millis(text) != want) throw new AssertionError(text + " is " + millis(text) + " ms, want " + want);
  }

  static long millis(String text) throws Exception {
    Method parser = Class.forName("com.adaptris.failover.plugin.Outage").getDeclaredMethod("millis", String.class);
    parser.setAccessible(true);
    return (Long) parser.invoke(null, text);
  }
}
