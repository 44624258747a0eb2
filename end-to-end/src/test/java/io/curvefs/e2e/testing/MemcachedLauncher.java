package io.curvefs.e2e.testing;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Path;

/** Runs the command lines that deploy a server of the shared cache. */
public final class MemcachedLauncher {
  private static final String SCRIPT =
      """
      chmod 755 .
      cp "$checkout"/packaging/bin/run-memcached .
      $prepare
      (exec setpriv --reuid "$user" --regid "$user" --clear-groups --no-new-privs $start) >&2 &
      server=$!
      trap 'kill $server; wait $server' EXIT
      until { exec 5<> /dev/tcp/127.0.0.1/$PORT; } 2> /dev/null; do kill -0 $server; sleep 0.05; done
      { printf 'set k 0 0 524288\\r\\n'; head -c 524288 /dev/zero; printf '\\r\\n'; } >&5
      for try in $(seq 1200); do
        printf 'stats\\r\\n' >&5
        sed '/^END/q' <&5 > stats
        grep -q 'extstore_objects_written 1' stats && break
        sleep 0.05
      done
      printf 'stats settings\\r\\nquit\\r\\n' >&5
      cat stats - <&5 | tr -d '\\r'
      stat -c 'file %u %a' ssd/*/curvefs-memcached/*
      """;

  private MemcachedLauncher() {}

  /**
   * Checks that a server with two SSDs of 1 GiB starts unprivileged and writes a value to them.
   *
   * @param settings a script that exports the environment, with SSDs in {@code ssd/0} and {@code
   *     ssd/1}, and sets {@code prepare} and {@code start} to the command lines
   */
  public static void assertServes(Path directory, int user, String settings) {
    String script =
        "set -e; checkout='%s' user=%d; mkdir -p ssd/0 ssd/1\n".formatted(Checkout.HOME, user)
            + settings
            + SCRIPT;
    assertThat(Shell.tryBash(directory, script).ok().out().lines())
        .contains(
            "STAT extstore_objects_written 1",
            "STAT extstore_limit_maxbytes " + (2L << 30),
            "STAT maxbytes " + (2050L << 20),
            "STAT udpport 0",
            "STAT inter 127.0.0.1",
            "STAT ext_item_age 0",
            "file " + user + " 600");
  }
}
