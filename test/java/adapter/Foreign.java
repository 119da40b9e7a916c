import com.adaptris.core.AdaptrisMessage;
import com.adaptris.core.Service;

/** A service of the user that interlok.ha.pure does not name. */
public class Foreign implements Service {
  public String getUniqueId() {
    return null;
  }

  public void doService(AdaptrisMessage m) {}
}
