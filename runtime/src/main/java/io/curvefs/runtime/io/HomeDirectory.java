package io.curvefs.runtime.io;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;

/**
 * The user's home directory. New files go to {@link #current}. Existing ones are also looked for in
 * {@link #ofAccount}, where earlier versions and runs with another {@code $HOME} have put them.
 */
public final class HomeDirectory {
  private static final String CURRENT = "user.home";
  private static final String OF_ACCOUNT = "curvefs.account.home";

  private HomeDirectory() {}

  /**
   * Applies {@code $HOME} to this process, if {@code choose_home} in java-env.sh has accepted it.
   */
  public static void select(Map<String, String> environment) {
    String home = environment.getOrDefault("HOME", "");
    // Java 17 has "?" for a uid without a passwd entry. Container runtimes set $HOME to "/" for it.
    if (System.getProperty(CURRENT).equals("?") && home.startsWith("/") && !home.equals("/")) {
      System.setProperty(CURRENT, home);
    }
    String chosen = environment.getOrDefault("CURVEFS_USER_HOME", "");
    if (!chosen.isEmpty()) {
      System.setProperty(OF_ACCOUNT, System.getProperty(CURRENT));
      System.setProperty(CURRENT, chosen);
    }
  }

  public static Path current() {
    return Path.of(System.getProperty(CURRENT));
  }

  /** Returns the home directory in the passwd entry, or {@link #current} if there is no entry. */
  public static Path ofAccount() {
    return Path.of(System.getProperty(OF_ACCOUNT, System.getProperty(CURRENT)));
  }

  /** Resolves a path in the current home, unless it exists only in that of the account. */
  public static Path locate(String relative) {
    Path current = Path.of(current().toString(), relative);
    Path earlier = Path.of(ofAccount().toString(), relative);
    return !Files.exists(current) && Files.exists(earlier) ? earlier : current;
  }
}
