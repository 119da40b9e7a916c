import java.io.File;
import java.net.URL;
import java.net.URLClassLoader;

/** Launcher CLASSES FOLDER: runs the adapter Main in a class loader of its own, as interlok-boot.jar does. */
public class Launcher {
  public static void main(String[] args) throws Exception {
    ClassLoader loader = new URLClassLoader(new URL[] {new File(args[0]).toURI().toURL()});
    Object arguments = new String[] {args[1], "1"};
    loader.loadClass("Main").getMethod("main", String[].class).invoke(null, arguments);
  }
}
