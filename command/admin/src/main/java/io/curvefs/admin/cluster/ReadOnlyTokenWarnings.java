package io.curvefs.admin.cluster;

import io.curvefs.admin.support.AdminClient;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.FileSystemStatus;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;

/** Finds the storage credentials that may let the holder of a read-only token write. */
public final class ReadOnlyTokenWarnings {
  private ReadOnlyTokenWarnings() {}

  /**
   * Returns one line for each such credential.
   *
   * @param name the token's file system; empty for all
   */
  public static List<String> find(AdminClient client, String name) throws IOException {
    List<String> warnings = new ArrayList<>();
    for (FileSystemStatus status : client.fileSystems(name, AdminClient.DEFAULT_TIMEOUT)) {
      if (status.getFileSystem().getState() != FileSystem.State.DELETING) {
        // listings omit the keys
        String listed = status.getFileSystem().getName();
        addWarnings(client.route(listed, AdminClient.DEFAULT_TIMEOUT).getFileSystem(), warnings);
      }
    }
    return warnings;
  }

  private static void addWarnings(FileSystem fileSystem, List<String> warnings) {
    String name = fileSystem.getName();
    String writeKey = fileSystem.getObjectStore().getAccessKey();
    if (fileSystem.hasVolumeStorage()) {
      warnings.add(
          "this token receives the volume addresses of '"
              + name
              + "', with their passwords: only the storage server can keep its holder from writing");
    } else if (!writeKey.isEmpty() && !fileSystem.hasReadOnlyKeys()) {
      warnings.add(
          ("this token receives the write keys of '%s': set separate ones with 'curvefs fs set %s"
                  + " --read-only-access-key KEY' before you hand it out")
              .formatted(name, name));
    }
    if (fileSystem.getSourcesList().stream()
        .map(source -> source.getStore().getAccessKey())
        .anyMatch(key -> !key.isEmpty() && !key.equals(writeKey))) {
      warnings.add(
          "this token receives the keys of the import sources of '"
              + name
              + "': check that they can only read");
    }
  }
}
