package io.curvefs.admin.cluster;

import io.curvefs.admin.inspect.SourceCommandLines;
import io.curvefs.admin.support.AdminClient;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.FileSystemStatus;
import io.curvefs.proto.ImportSource;
import io.curvefs.runtime.auth.AccessToken;
import io.curvefs.slice.ImportSources;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.function.LongPredicate;

/** Finds the import sources that hosts can no longer read once their token is replaced. */
public final class SourceTokenWarnings {
  private SourceTokenWarnings() {}

  /**
   * Returns one warning for each such source. A failure becomes a warning too, because it must not
   * prevent a revocation.
   *
   * @param name a file system; empty for all
   * @param tokens selects the ids of the tokens that registered the sources
   */
  public static List<String> find(AdminClient client, String name, LongPredicate tokens) {
    List<String> warnings = new ArrayList<>();
    try {
      for (FileSystemStatus status : client.fileSystems(name, AdminClient.DEFAULT_TIMEOUT)) {
        FileSystem listed = status.getFileSystem();
        if (listed.getState() == FileSystem.State.DELETING
            || listed.getSourcesList().stream().allMatch(source -> source.getToken() == 0)) {
          continue;
        }
        // listings omit the keys
        FileSystem fileSystem =
            client.route(listed.getName(), AdminClient.DEFAULT_TIMEOUT).getFileSystem();
        for (ImportSource source : fileSystem.getSourcesList()) {
          if (ImportSources.isLimitedToToken(fileSystem, source)
              && tokens.test(source.getToken())) {
            warnings.add(warning(fileSystem, source));
          }
        }
      }
    } catch (IOException e) {
      warnings.add(
          "cannot tell which import sources depend on a token (%s): see 'curvefs source list'"
              .formatted(e.getMessage()));
    }
    return warnings;
  }

  public static void print(List<String> warnings) {
    warnings.forEach(warning -> System.err.println("curvefs: warning: " + warning));
  }

  private static String warning(FileSystem fileSystem, ImportSource source) {
    return ("token %s registered a source that is read with each host's AWS credentials. Mounts that"
            + " start, restart or upgrade with another token fail to read its files (EIO). If you"
            + " trust its endpoint and credentials ('curvefs source list %s'), run as an admin:%n  %s")
        .formatted(
            AccessToken.idText(source.getToken()),
            fileSystem.getName(),
            SourceCommandLines.register(fileSystem.getName(), source));
  }
}
