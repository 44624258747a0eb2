package io.curvefs.cli.support;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/** Looks up user names with getent(1), which also knows the users of LDAP and SSSD. */
public final class UserNames {
  private static final int TIMEOUT_SECONDS = 10;
  private static final int UIDS_MAX = 20_000;

  private UserNames() {}

  /** Returns the names of those unsigned uids that this host resolves in time. */
  public static Map<Long, String> of(Collection<Long> uids) {
    return namesOf("passwd", uids);
  }

  /** Like {@link #of}, for gids. */
  public static Map<Long, String> ofGroups(Collection<Long> gids) {
    return namesOf("group", gids);
  }

  private static Map<Long, String> namesOf(String database, Collection<Long> ids) {
    Map<Long, String> names = new HashMap<>();
    if (ids.isEmpty()) {
      return names; // getent would list all users
    }
    for (String[] fields :
        entries(database, ids.stream().distinct().limit(UIDS_MAX).map(String::valueOf).toList())) {
      names.putIfAbsent(Long.parseLong(fields[2]), fields[0]);
    }
    return names;
  }

  /** Returns the id of a user that is given by name or number. */
  public static int uidOf(String user) {
    return idOf("passwd", "user", user);
  }

  /** Returns the id of a group that is given by name or number. */
  public static int gidOf(String group) {
    return idOf("group", "group", group);
  }

  /** Returns the groups of a user, or null if this host does not know the user. */
  public static @Nullable Set<Integer> groupsOf(int uid) {
    List<String[]> users = entries("passwd", List.of(Integer.toUnsignedString(uid)));
    if (users.isEmpty()) {
      return null;
    }
    return Pattern.compile("[0-9]+")
        .matcher(output(List.of("id", "-G", "--", users.get(0)[0])))
        .results()
        .map(gid -> Integer.parseUnsignedInt(gid.group()))
        .collect(Collectors.toSet());
  }

  private static int idOf(String database, String kind, String name) {
    if (name.matches("[0-9]{1,10}") && Long.parseLong(name) <= 0xffff_ffffL) {
      return Integer.parseUnsignedInt(name);
    }
    return entries(database, List.of(name)).stream()
        .map(fields -> (int) Long.parseLong(fields[2]))
        .findFirst()
        .orElseThrow(
            () ->
                new IllegalArgumentException(
                    "this host knows no %s '%s': give the numeric id".formatted(kind, name)));
  }

  /** Returns the fields of each entry. The first is its name, and the third its id. */
  private static List<String[]> entries(String database, List<String> keys) {
    List<String> command = new ArrayList<>(List.of("getent", "--", database));
    command.addAll(keys);
    return output(command)
        .lines()
        .map(entry -> entry.split(":", -1))
        .filter(fields -> fields.length > 3 && fields[2].matches("[0-9]{1,10}"))
        .toList();
  }

  private static String output(List<String> command) {
    try {
      Process process =
          new ProcessBuilder(command).redirectError(ProcessBuilder.Redirect.DISCARD).start();
      CompletableFuture.delayedExecutor(TIMEOUT_SECONDS, TimeUnit.SECONDS)
          .execute(process.toHandle()::destroyForcibly);
      return new String(process.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
    } catch (IOException e) {
      return ""; // a minimal container has no getent
    }
  }
}
