package io.curvefs.metaserver.node;

import java.nio.file.Path;
import org.jspecify.annotations.Nullable;

/**
 * Configures how a metaserver obtains its cluster's key.
 *
 * @param open whether this server may form or join a cluster that has no key
 * @param tokenFile the file that holds an admin token to fetch it, or to which one is written; null
 *     for the host's default token files
 */
public record ClusterKeyConfig(boolean open, @Nullable Path tokenFile) {
  public static final ClusterKeyConfig OPEN = new ClusterKeyConfig(true, null);
}
