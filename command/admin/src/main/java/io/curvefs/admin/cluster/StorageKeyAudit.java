package io.curvefs.admin.cluster;

import io.curvefs.admin.support.AdminClient;
import io.curvefs.metaserver.coordinator.filesystem.FileSystemSecrets;
import io.curvefs.metaserver.coordinator.filesystem.FileSystemSecrets.Refusal;
import io.curvefs.metaserver.coordinator.filesystem.ForbiddenAccess;
import io.curvefs.objectstore.KeyProbe;
import io.curvefs.objectstore.s3.S3KeyProbe;
import io.curvefs.proto.Client;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.FileSystemStatus;
import io.curvefs.proto.Grant;
import java.io.IOException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/**
 * Runs the coordinator's checks of storage keys from this host, for tokens that the coordinator has
 * not checked. Asks a store each question once. Needs an admin token. Not thread-safe.
 */
public final class StorageKeyAudit {
  private final KeyProbe probe = new S3KeyProbe();
  private final List<FileSystem> fileSystems;
  private final Map<Object, Answer> answers = new HashMap<>();

  /** Something that an admin should change, and how. */
  public record Finding(String problem, String fix) {}

  /** A store's answer, which holds for all file systems that have the same keys. */
  private record Answer(boolean isGranted, @Nullable IOException failure) {}

  private StorageKeyAudit(List<FileSystem> fileSystems) {
    this.fileSystems = fileSystems;
  }

  /** Fetches the file systems with their keys. */
  public static StorageKeyAudit of(AdminClient client) throws IOException {
    List<FileSystem> all = new ArrayList<>();
    for (FileSystemStatus status : client.fileSystems("", AdminClient.DEFAULT_TIMEOUT)) {
      FileSystem listed = status.getFileSystem();
      if (listed.getState() != FileSystem.State.DELETING) {
        all.add(client.route(listed.getName(), AdminClient.DEFAULT_TIMEOUT).getFileSystem());
      }
    }
    return new StorageKeyAudit(List.copyOf(all));
  }

  List<FileSystem> fileSystems() {
    return fileSystems;
  }

  /** Returns the access that a store grants, or gives no clear answer about. */
  List<Finding> test(List<ForbiddenAccess> forbidden) {
    List<Finding> findings = new ArrayList<>();
    for (ForbiddenAccess access : forbidden) {
      Answer answer = answers.computeIfAbsent(access.request(), request -> ask(access));
      IOException failure = answer.failure();
      if (failure != null) {
        findings.add(
            new Finding(
                "cannot test whether %s: %s".formatted(access.problem(), failure.getMessage()),
                "run this command on a host that reaches the store"));
      } else if (answer.isGranted()) {
        findings.add(new Finding(access.problem(), access.fix()));
      }
    }
    return findings;
  }

  private Answer ask(ForbiddenAccess access) {
    try {
      return new Answer(access.isGranted(probe), null);
    } catch (IOException e) {
      return new Answer(false, e);
    }
  }

  /**
   * Checks the tokens that running mounts take when authentication is enabled.
   *
   * @param sharesKeys see {@code CoordinateRequest.share_keys}
   */
  public void requireSafeTokensFor(List<Client> mounts, boolean sharesKeys) throws IOException {
    for (Client mount : mounts) {
      for (FileSystem own : fileSystems) {
        if (own.getName().equals(mount.getFileSystem())) {
          requireSafeToken(own, mount.getSession().getReadOnly(), sharesKeys);
        }
      }
    }
  }

  private void requireSafeToken(FileSystem own, boolean isReadOnly, boolean sharesKeys)
      throws IOException {
    Grant grant = Grant.newBuilder().setFileSystem(own.getId()).setReadOnly(isReadOnly).build();
    String start =
        "nothing was changed, because a mount of '%s' would get a %stoken, and "
            .formatted(own.getName(), isReadOnly ? "read-only " : "");
    Optional<Refusal> refusal = FileSystemSecrets.refusal(grant, own);
    if (refusal.isPresent()) {
      throw new IOException(start + refusal.get().message() + "; or unmount it first");
    }
    for (ForbiddenAccess access : ForbiddenAccess.of(grant, own, fileSystems)) {
      boolean isAboutOther = access.kind() == ForbiddenAccess.Kind.READ_OTHER;
      List<Finding> found = isAboutOther && sharesKeys ? List.of() : test(List.of(access));
      if (!found.isEmpty()) {
        throw new IOException(
            "%s%s: %s, or %s"
                .formatted(
                    start,
                    found.get(0).problem(),
                    found.get(0).fix(),
                    isAboutOther ? "add --share-keys" : "unmount it first"));
      }
    }
  }
}
