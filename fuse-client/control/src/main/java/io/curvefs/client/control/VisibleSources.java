package io.curvefs.client.control;

import io.curvefs.client.text.ProcFiles;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.ImportSource;
import io.curvefs.slice.ImportSources;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.Map;
import java.util.function.IntPredicate;

/**
 * What one caller may know about import sources. Root and the user who mounted see the location of
 * every source, and other users that of the sources that are open to them. Nobody sees credentials
 * or nonces. Not thread-safe.
 */
public final class VisibleSources {
  /** Replaces a part of a closed source's location. Released commands print it as it is. */
  public static final String HIDDEN = "(hidden)";

  private static final int MOUNT_UID =
      Integer.parseUnsignedInt(
          ProcFiles.field(ProcFiles.read(Path.of("/proc/self/status")), "Uid").get(0));

  private final int uid;
  private final IntPredicate isInGroup;

  public VisibleSources(int uid, IntPredicate isInGroup) {
    Map<Integer, Boolean> known = new HashMap<>(); // each test may read /proc
    this.uid = uid;
    this.isInGroup = gid -> known.computeIfAbsent(gid, isInGroup::test);
  }

  /** Returns the id of a source, and its location or a placeholder. */
  public ImportSource describe(ImportSource source) {
    ImportSource.Builder shown = isVisible(source) ? locationOf(source) : location(HIDDEN, "", "");
    return shown.setId(source.getId()).build();
  }

  /**
   * Returns the endpoint, region and client of the file system's bucket, and the sources that
   * overlap a prefix. An export must avoid closed sources too, so one entry with a {@link #HIDDEN}
   * endpoint stands for them. It repeats the query up to its last slash, so that a caller cannot
   * find a name letter by letter.
   *
   * @param query {@code BUCKET/PREFIX}, or the result of {@link #queryAt}
   */
  public FileSystem overlapping(FileSystem fileSystem, String query) {
    FileSystem.Builder reply = FileSystem.newBuilder().setName(fileSystem.getName());
    reply
        .getObjectStoreBuilder()
        .setEndpoint(fileSystem.getObjectStore().getEndpoint())
        .setRegion(fileSystem.getObjectStore().getRegion());
    if (fileSystem.getObjectStore().getOptions().getSdkClient()) {
      reply.getObjectStoreBuilder().getOptionsBuilder().setSdkClient(true);
    }
    String target = query.replaceFirst("^[0-9]+@", "");
    String directory = target.substring(0, target.lastIndexOf('/') + 1);
    boolean hasClosed = false;
    for (ImportSource source : fileSystem.getSourcesList()) {
      String path = source.getStore().getBucket() + "/" + source.getPrefix();
      if (!overlaps(path, directory)
          || !(query.equals(target)
              || query.equals(queryAt(source.getStore().getEndpoint(), target)))) {
        continue;
      }
      if (!isVisible(source)) {
        hasClosed = true;
      } else if (overlaps(path, target)) {
        reply.addSources(locationOf(source));
      }
    }
    if (hasClosed && !directory.isEmpty()) {
      String[] parts = directory.split("/", 2);
      reply.addSources(location(parts[0], parts[1], HIDDEN));
    }
    return reply.build();
  }

  /** Limits a query to one endpoint. */
  public static String queryAt(String endpoint, String target) {
    return ImportSources.id(endpoint, "", "") + "@" + target;
  }

  private boolean isVisible(ImportSource source) {
    return uid == 0 || uid == MOUNT_UID || ImportSources.isOpenTo(source, uid, isInGroup);
  }

  private static boolean overlaps(String one, String other) {
    return one.startsWith(other) || other.startsWith(one);
  }

  private static ImportSource.Builder locationOf(ImportSource source) {
    return location(
        source.getStore().getBucket(), source.getPrefix(), source.getStore().getEndpoint());
  }

  private static ImportSource.Builder location(String bucket, String prefix, String endpoint) {
    ImportSource.Builder source = ImportSource.newBuilder().setPrefix(prefix);
    source.getStoreBuilder().setBucket(bucket).setEndpoint(endpoint);
    return source;
  }
}
