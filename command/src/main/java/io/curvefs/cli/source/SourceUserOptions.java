package io.curvefs.cli.source;

import io.curvefs.cli.support.UserNames;
import io.curvefs.proto.SourceUsers;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.ToIntFunction;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import picocli.CommandLine.Option;

/** The options with which {@code source set} opens a source to users, and closes it again. */
final class SourceUserOptions {
  @Option(
      names = "--allow-user",
      paramLabel = "USER",
      split = ",",
      description = "Let this user (name or id) import from the source without a token.")
  private List<String> allowedUsers = new ArrayList<>();

  @Option(
      names = "--allow-group",
      paramLabel = "GROUP",
      split = ",",
      description = "Let the members of this group import from the source without a token.")
  private List<String> allowedGroups = new ArrayList<>();

  @Option(
      names = "--remove-user",
      paramLabel = "USER",
      split = ",",
      description =
          "Undo --allow-user. Fails if another grant remains. Imported files stay readable.")
  private List<String> removedUsers = new ArrayList<>();

  @Option(
      names = "--remove-group",
      paramLabel = "GROUP",
      split = ",",
      description = "Undo --allow-group.")
  private List<String> removedGroups = new ArrayList<>();

  boolean isGiven() {
    return !Stream.of(allowedUsers, allowedGroups, removedUsers, removedGroups)
        .allMatch(List::isEmpty);
  }

  boolean removes() {
    return !removedUsers.isEmpty() || !removedGroups.isEmpty();
  }

  SourceUsers removed() {
    return SourceUsers.newBuilder()
        .addAllUids(removedUsers.stream().map(UserNames::uidOf).distinct().toList())
        .addAllGids(removedGroups.stream().map(UserNames::gidOf).distinct().toList())
        .build();
  }

  SourceUsers applyTo(SourceUsers before) {
    return SourceUsers.newBuilder()
        .addAllUids(changed(before.getUidsList(), allowedUsers, removedUsers, UserNames::uidOf))
        .addAllGids(changed(before.getGidsList(), allowedGroups, removedGroups, UserNames::gidOf))
        .build();
  }

  private static Set<Integer> changed(
      List<Integer> before, List<String> added, List<String> removed, ToIntFunction<String> id) {
    Set<Integer> ids = new TreeSet<>(before);
    added.forEach(name -> ids.add(id.applyAsInt(name)));
    removed.forEach(name -> ids.remove(id.applyAsInt(name)));
    return ids;
  }

  static SourceUsers without(SourceUsers users, SourceUsers others) {
    return SourceUsers.newBuilder()
        .addAllUids(
            users.getUidsList().stream().filter(id -> !others.getUidsList().contains(id)).toList())
        .addAllGids(
            users.getGidsList().stream().filter(id -> !others.getGidsList().contains(id)).toList())
        .build();
  }

  /** Returns text such as "uid:1000,gid:50", or "-" for nobody. */
  static String describe(SourceUsers users) {
    String text =
        Stream.concat(
                users.getUidsList().stream().map(id -> "uid:" + Integer.toUnsignedString(id)),
                users.getGidsList().stream().map(id -> "gid:" + Integer.toUnsignedString(id)))
            .collect(Collectors.joining(","));
    return text.isEmpty() ? "-" : text;
  }
}
