package io.curvefs.metaserver.coordinator.table;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/** Validates the names of file systems, memcached clusters, sites and pool sets. */
public final class ResourceNames {
  /** Usable as a directory name, in a URL and in an object key. */
  private static final Pattern NAME = Pattern.compile("[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?");

  private ResourceNames() {}

  /** Returns why a name is not valid for this kind of thing, or null if it is. */
  static @Nullable String problem(String name, String kind) {
    return NAME.matcher(name).matches()
        ? null
        : "'%s' is not a valid %s name: use 1 to 63 lower-case letters, digits and inner hyphens"
            .formatted(name, kind);
  }

  public static void requireValid(String name, String kind) throws ErrorCodeException {
    String problem = problem(name, kind);
    if (problem != null) {
      throw new ErrorCodeException(ErrorCode.BAD_REQUEST, problem);
    }
  }
}
