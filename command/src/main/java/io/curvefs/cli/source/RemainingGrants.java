package io.curvefs.cli.source;

import io.curvefs.cli.support.UserNames;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.ImportSource;
import io.curvefs.proto.SourceUsers;
import io.curvefs.slice.ImportSources;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;

/** Finds what still opens a source's objects to the users and groups that a command removes. */
final class RemainingGrants {
  private RemainingGrants() {}

  /**
   * Describes the grants of the source itself, of those that enclose it, and of those within it.
   * Warns about a user whose groups this host does not know.
   *
   * @param source need not be registered
   */
  static List<String> find(FileSystem fileSystem, ImportSource source, SourceUsers removed) {
    List<ImportSource> overlapping =
        ImportSources.overlapping(
            fileSystem,
            source.getStore().getEndpoint(),
            source.getStore().getBucket(),
            source.getPrefix());
    boolean hasGroups = overlapping.stream().anyMatch(one -> one.getUsers().getGidsCount() > 0);
    List<String> grants = new ArrayList<>();
    for (int uid : removed.getUidsList()) {
      String user = "uid:" + Integer.toUnsignedString(uid);
      Set<Integer> groups = hasGroups ? UserNames.groupsOf(uid) : Set.of();
      if (groups == null) {
        System.err.printf(
            "curvefs: warning: this host does not know the groups of %s, who may keep access through one: see 'curvefs source list %s'%n",
            user, fileSystem.getName());
      }
      for (ImportSource one : overlapping) {
        if (one.getUsers().getUidsList().contains(uid)) {
          grants.add(grant(one, user));
        }
        for (int gid : one.getUsers().getGidsList()) {
          if (groups != null && groups.contains(gid)) {
            grants.add(grant(one, user + " through " + group(gid)));
          }
        }
      }
    }
    for (int gid : removed.getGidsList()) {
      overlapping.stream()
          .filter(one -> one.getUsers().getGidsList().contains(gid))
          .forEach(one -> grants.add(grant(one, group(gid))));
    }
    return grants;
  }

  private static String group(int gid) {
    return "gid:" + Integer.toUnsignedString(gid);
  }

  private static String grant(ImportSource source, String grantee) {
    return ImportSources.url(source) + " is still open to " + grantee;
  }
}
