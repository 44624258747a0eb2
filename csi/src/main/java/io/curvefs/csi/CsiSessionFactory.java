package io.curvefs.csi;

import io.curvefs.client.meta.session.MetaClient;
import java.io.IOException;
import java.util.Map;

/** Opens sessions with the one cluster that a driver serves. */
@FunctionalInterface
public interface CsiSessionFactory {
  /**
   * Opens a session, which the caller must close. Thread-safe.
   *
   * @param token if empty, the driver process's own token is used
   */
  MetaClient open(String fileSystem, String token) throws IOException;

  /**
   * Returns the token from a call's secrets, without a trailing newline; empty if there is none.
   */
  static String token(Map<String, String> secrets) {
    return secrets.getOrDefault("token", "").strip();
  }
}
