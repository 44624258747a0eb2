package io.curvefs.e2e.testing;

import org.junit.jupiter.api.extension.AfterAllCallback;
import org.junit.jupiter.api.extension.AfterEachCallback;
import org.junit.jupiter.api.extension.ExtensionContext;
import org.opentest4j.TestAbortedException;

/**
 * One cluster of one metaserver for all tests that do not harm it. A class asks for it anew each
 * time that it is run.
 */
public final class SharedCluster {
  private static Cluster cluster;
  private static int fileSystems;

  private SharedCluster() {}

  public static synchronized Cluster get() {
    if (cluster == null) {
      cluster = new Cluster(1);
    }
    return cluster;
  }

  /** A new file system's name; it is created where they were chosen to be. */
  public static String newFileSystem() {
    return newFileSystem(Storage.CHOSEN);
  }

  /** A new file system's name; it is created. */
  public static synchronized String newFileSystem(Storage storage) {
    String name = "e2e-" + ++fileSystems;
    get().createFileSystem(storage, name);
    return name;
  }

  private static synchronized void clean(boolean hasFailed) {
    if (cluster != null && hasFailed) {
      cluster.close();
      cluster = null;
    } else if (cluster != null) {
      cluster.endMounts();
    }
  }

  /**
   * Ends the mounts that a class has left. If something failed in it, the whole cluster goes: the
   * names taken there would fail the test's second run. JUnit finds it as a service.
   */
  public static final class Cleaner implements AfterEachCallback, AfterAllCallback {
    private boolean hasFailed;

    @Override
    public void afterEach(ExtensionContext test) {
      hasFailed |= isFailed(test);
    }

    @Override
    public void afterAll(ExtensionContext testClass) {
      clean(hasFailed || isFailed(testClass));
      hasFailed = false;
    }

    private static boolean isFailed(ExtensionContext context) {
      return context
          .getExecutionException()
          .filter(thrown -> !(thrown instanceof TestAbortedException))
          .isPresent();
    }
  }
}
