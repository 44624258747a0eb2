package io.curvefs.objectstore.s3.credentials;

import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/**
 * Limits the run time of each {@code credential_process}. The SDK has no timeout, cannot be
 * interrupted while it reads the output, and also starts the processes of source profiles, so the
 * limit is made part of the command.
 */
final class CredentialProcessTimeout {
  static final int SECONDS = 60;

  private static final Pattern SETTING =
      Pattern.compile("(?m)^credential_process=(.+(?:\n+ .+)*+)");

  /**
   * Kills a new process group unless the output ends in time. Such a group could not prompt for an
   * MFA code, so the foreground group of a terminal has no limit; see proc_pid_stat(5).
   */
  private static final String LIMITED =
      "credential_process=set -- '%s'; read -r _ _ _ _ pgrp _ _ tpgid _ < /proc/self/stat;"
          + " [ $pgrp != $tpgid ] || exec sh -c \"$1\";"
          + " exec timeout -s KILL %d sh -c 'out=$(sh -c \"$0\") && printf %%s \"$out\"' \"$1\"";

  private CredentialProcessTimeout() {}

  /** Rewrites a result of {@link AwsFileSyntax#normalize}. */
  static String addTo(String profiles, int seconds) {
    return SETTING
        .matcher(profiles)
        .replaceAll(
            setting ->
                Matcher.quoteReplacement(
                    LIMITED.formatted(setting.group(1).replace("'", "'\\''"), seconds)));
  }

  /** Whether the SDK has failed because the process got SIGKILL. */
  static boolean isCauseOf(@Nullable Throwable failure) {
    return failure != null
        && (String.valueOf(failure.getMessage()).contains("exit value (137)")
            || isCauseOf(failure.getCause()));
  }
}
