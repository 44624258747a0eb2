package io.curvefs.metaserver.backup;

import io.curvefs.objectstore.ObjectKeys;
import io.curvefs.objectstore.ObjectListPage;
import io.curvefs.objectstore.ObjectStore;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.FoundBackup;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.BooleanSupplier;
import java.util.function.IntPredicate;

/** Searches a whole bucket for file systems and their backups. Blocking. */
public final class BackupSearch {
  private static final int PAGE_KEYS = 1000;

  private BackupSearch() {}

  /**
   * Returns the top-level directories that are named like file systems. Lists at most one page of
   * each directory, however many objects it has.
   *
   * @param proceed receives the number found so far, and returns whether to list another page
   */
  public static Set<String> uuids(ObjectStore store, IntPredicate proceed) throws IOException {
    Set<String> uuids = new TreeSet<>();
    String after = null;
    do {
      ObjectListPage page = store.list("", after, PAGE_KEYS);
      page.objects().stream()
          .map(object -> topOf(object.key()))
          .filter(ObjectKeys::isUuid)
          .forEach(uuids::add);
      after = page.next();
      if (after != null && after.contains("/")) {
        after = topOf(after) + (char) ('/' + 1);
      }
      // a UUID starts with a hex digit
    } while (proceed.test(uuids.size()) && after != null && after.compareTo("g") < 0);
    return uuids;
  }

  /** Returns the first directory of a key, or the empty string. */
  public static String topOf(String key) {
    return key.substring(0, Math.max(0, key.indexOf('/')));
  }

  /**
   * Returns the newest backup of each file system that has a name.
   *
   * @param excluded the UUIDs to leave out
   * @param hasTime once it is false, the search returns what it has found
   */
  public static List<FoundBackup> named(
      ObjectStore store, String name, Set<String> excluded, BooleanSupplier hasTime)
      throws IOException {
    List<FoundBackup> found = new ArrayList<>();
    for (String uuid : uuids(store, count -> hasTime.getAsBoolean())) {
      if (excluded.contains(uuid) || !hasTime.getAsBoolean()) {
        continue;
      }
      BucketBackups bucket = new BucketBackups(store, uuid);
      List<BucketBackups.Listed> backups = bucket.list();
      for (BucketBackups.Listed backup : backups) {
        try {
          FileSystem settings = bucket.manifest(backup).getFileSystem();
          if (settings.getName().equals(name)) {
            found.add(
                FoundBackup.newBuilder().setUuid(uuid).setName(backups.get(0).name()).build());
          }
          break;
        } catch (IOException e) { // an older backup also has the name
          if (!hasTime.getAsBoolean()) {
            break;
          }
        }
      }
    }
    return found;
  }
}
