package io.curvefs.csi;

import java.util.List;
import java.util.Map;

/**
 * The parameters of a storage class.
 *
 * @param directory the parent directory of its volumes
 * @param mode the mode of a new volume's root directory, which {@code uid} and {@code gid} own
 * @param inodesMax 0 for no limit
 */
record StorageClassParameters(
    String fileSystem, String directory, int mode, int uid, int gid, long inodesMax) {
  private static final List<String> KEYS =
      List.of("fileSystem", "directory", "mode", "uid", "gid", "inodes");

  /** The prefix of the parameters that Kubernetes adds automatically. */
  static final String RESERVED = "csi.storage.k8s.io/";

  private static final long ID_MAX = 0xFFFF_FFFEL;

  static StorageClassParameters of(Map<String, String> given) throws CsiException {
    for (String key : given.keySet()) {
      if (!KEYS.contains(key) && !key.startsWith(RESERVED)) {
        throw CsiException.invalid(
            "unknown parameter '" + key + "': valid parameters are " + String.join(", ", KEYS));
      }
    }
    CsiException.require(given.containsKey("fileSystem"), "parameter fileSystem");
    return new StorageClassParameters(
        given.getOrDefault("fileSystem", ""),
        given.getOrDefault("directory", "/kubernetes"),
        (int) number("mode", given.getOrDefault("mode", "777"), 8, 07777),
        (int) number("uid", given.getOrDefault("uid", "0"), 10, ID_MAX),
        (int) number("gid", given.getOrDefault("gid", "0"), 10, ID_MAX),
        number("inodes", given.getOrDefault("inodes", "0"), 10, Long.MAX_VALUE));
  }

  private static long number(String key, String text, int radix, long max) throws CsiException {
    long value;
    try {
      value = Long.parseLong(text, radix);
    } catch (NumberFormatException e) {
      value = -1;
    }
    if (value < 0 || value > max) {
      throw CsiException.invalid(
          "parameter "
              + key
              + " must be a number from 0 to "
              + Long.toString(max, radix)
              + ", not '"
              + text
              + "'");
    }
    return value;
  }
}
