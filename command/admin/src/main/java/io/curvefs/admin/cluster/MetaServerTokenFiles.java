package io.curvefs.admin.cluster;

import io.curvefs.id.ServerId;
import io.curvefs.metaserver.auth.ClusterKeyStore;
import io.curvefs.metaserver.node.DataDirectory;
import io.curvefs.proto.AuthState;
import io.curvefs.runtime.auth.ClusterKey;
import io.curvefs.runtime.auth.TokenSource.Keyring;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Stream;

/** Finds the files in this user's keyring in which a metaserver has saved its own admin tokens. */
public final class MetaServerTokenFiles {
  private MetaServerTokenFiles() {}

  /** Returns one path for each key that the cluster has had. The files need not exist. */
  public static List<Path> of(ServerId server, Path dataDirectory) throws IOException {
    AuthState state = DataDirectory.readKey(dataDirectory);
    if (!state.hasKey()) {
      return List.of();
    }
    return Stream.concat(
            state.getKey().getReplacedList().stream(),
            Stream.of(new ClusterKey(state.getKey()).fingerprint()))
        .map(key -> ClusterKeyStore.ownTokenName(ClusterKey.shortName(key), server))
        .map(Keyring.ofThisUser()::fileFor)
        .toList();
  }
}
