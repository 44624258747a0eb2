package io.curvefs.client.csi;

import io.curvefs.client.meta.MetaClient;
import java.io.IOException;
import java.util.Map;

/** The way to the one cluster that a driver serves. */
@FunctionalInterface
public interface CsiSessions {
  /**
   * Concurrent: yes. The caller closes the session.
   *
   * @param token empty: whatever the driver's process has
   */
  MetaClient open(String fileSystem, String token) throws IOException;

  /** The token among the secrets of a call, without the line end that files have; empty: none. */
  static String token(Map<String, String> secrets) {
    return secrets.getOrDefault("token", "").strip();
  }
}
