package io.curvefs.admin.status;

import io.curvefs.client.text.TerminalEscaper;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.FileSystemStatus;
import java.util.Optional;

/** Describes a lifecycle rule that destroys a file system's objects, and the fix. */
public final class LifecycleRuleProblem {
  private LifecycleRuleProblem() {}

  static Optional<String> of(FileSystemStatus status) {
    return of(status.getFileSystem(), status.getBackup().getHarmfulLifecycleRule());
  }

  /** Takes the coordinator's description of the rule, which is empty if there is none. */
  public static Optional<String> of(FileSystem fileSystem, String rule) {
    if (rule.isEmpty()) {
      return Optional.empty();
    }
    return Optional.of(
        ("in bucket %1$s, %2$s of '%3$s', which destroys its files: remove the rule now, and check"
                + " with 'curvefs fs info %3$s' and 'curvefs fsck %3$s'")
            .formatted(
                fileSystem.getObjectStore().getBucket(),
                TerminalEscaper.escape(rule),
                fileSystem.getName()));
  }
}
