package io.curvefs.cli.support;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;

/** Looks up user names with getent(1), which also knows the users of LDAP and SSSD. */
public final class UserNames {
  private static final int TIMEOUT_SECONDS = 10;
  private static final int UIDS_MAX = 20_000;

  private UserNames() {}

  /** Returns the names of those unsigned uids that this host resolves in time. */
  public static Map<Long, String> of(Collection<Long> uids) {
    Map<Long, String> names = new HashMap<>();
    if (uids.isEmpty()) {
      return names; // getent would list all users
    }
    List<String> command = new ArrayList<>(List.of("getent", "passwd"));
    uids.stream().distinct().limit(UIDS_MAX).forEach(uid -> command.add(uid.toString()));
    String entries;
    try {
      Process getent =
          new ProcessBuilder(command).redirectError(ProcessBuilder.Redirect.DISCARD).start();
      CompletableFuture.delayedExecutor(TIMEOUT_SECONDS, TimeUnit.SECONDS)
          .execute(getent.toHandle()::destroyForcibly);
      entries = new String(getent.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
    } catch (IOException e) {
      return names; // a minimal container has no getent
    }
    for (String entry : entries.lines().toList()) {
      String[] fields = entry.split(":", -1);
      if (fields.length > 3 && fields[2].matches("[0-9]{1,10}")) {
        names.putIfAbsent(Long.parseLong(fields[2]), fields[0]);
      }
    }
    return names;
  }
}
