import java.io.Closeable;
import java.net.URL;
import java.net.URLClassLoader;
import java.util.Arrays;
import java.util.Deque;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedDeque;

/**
 * Lends the linters' classes to one compilation at a time. Otherwise javac loads and warms them up
 * twice for each module. The option {@code -XDprocloader} names this class; where it is missing, as
 * with plain {@code mvn}, javac uses its own loader.
 */
public final class PooledLinterLoader extends ClassLoader implements Closeable {
  private static final Map<String, Deque<ClassLoader>> IDLE = new ConcurrentHashMap<>();

  private final Deque<ClassLoader> pool;
  private boolean closed;

  public PooledLinterLoader(URL[] path, ClassLoader parent) {
    super(Objects.requireNonNullElseGet(pool(path).poll(), () -> new URLClassLoader(path, parent)));
    this.pool = pool(path);
  }

  private static Deque<ClassLoader> pool(URL[] path) {
    return IDLE.computeIfAbsent(Arrays.toString(path), key -> new ConcurrentLinkedDeque<>());
  }

  @Override
  public void close() {
    if (!closed) {
      closed = true;
      pool.push(getParent());
    }
  }
}
