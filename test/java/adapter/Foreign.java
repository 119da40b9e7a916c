import com.adaptris.core.AdaptrisMessage;
import com.adaptris.core.Service;

/** A service of the user, of which the jar knows nothing. */
public class Foreign implements Service {
  public String getUniqueId() {
    return null;
  }

  public void doService(AdaptrisMessage m) {}
}
