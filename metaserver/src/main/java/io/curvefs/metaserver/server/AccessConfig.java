package io.curvefs.metaserver.server;

import java.nio.file.Path;
import org.jspecify.annotations.Nullable;

/**
 * How a metaserver comes by its cluster's key.
 *
 * @param open a new cluster gets none, and lets everybody in
 * @param tokenFile has an admin's token for joining, or gets one; null: the host's token files
 */
public record AccessConfig(boolean open, @Nullable Path tokenFile) {
  public static final AccessConfig OPEN = new AccessConfig(true, null);
}
