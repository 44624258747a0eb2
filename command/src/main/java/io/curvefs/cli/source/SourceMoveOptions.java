package io.curvefs.cli.source;

import io.curvefs.admin.fs.SourceRegistryClient;
import io.curvefs.admin.inspect.SourceMoveCheck;
import io.curvefs.admin.support.AdminClient;
import io.curvefs.admin.support.SettingsWait;
import io.curvefs.objectstore.S3Prefix;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.ImportSource;
import io.curvefs.slice.ImportSources;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Option;

/** The options with which {@code source set} moves a source to another endpoint or bucket. */
final class SourceMoveOptions {
  @Option(
      names = "--new-endpoint",
      paramLabel = "URL",
      description =
          "Move the source to this endpoint; '' for AWS. Its files, snapshots and clones follow.")
  private @Nullable String endpoint;

  @Option(
      names = "--new-bucket",
      paramLabel = "BUCKET",
      description = "Move the source to this bucket, which has the same keys and ETags.")
  private @Nullable String bucket;

  @Option(
      names = "--force",
      description = "Move the source even if sampled objects are missing or different there.")
  private boolean force;

  boolean isMove() {
    if (force && endpoint == null && bucket == null) {
      throw new IllegalArgumentException("--force needs --new-endpoint or --new-bucket");
    }
    return endpoint != null || bucket != null;
  }

  /** Checks a sample of the source's objects at the new location, and moves the source there. */
  void move(AdminClient client, FileSystem fileSystem, S3Prefix url, SourceAccessOptions access)
      throws IOException {
    String name = fileSystem.getName();
    List<ImportSource> sources = SourceRegistryClient.find(fileSystem, url, access.endpoint());
    ImportSource first = sources.get(0);
    ImportSource moved =
        access.movedTo(
            fileSystem,
            first,
            Objects.requireNonNullElse(endpoint, first.getStore().getEndpoint()),
            bucket == null ? url.bucket() : bucketName(bucket));
    SourceMoveCheck check = new SourceMoveCheck(client, name, sources);
    List<ImportSource> targets = new ArrayList<>();
    int found = 0;
    int sampled = 0;
    for (ImportSource source : sources) {
      ImportSource target = moved.toBuilder().setId(source.getId()).build();
      SourceMoveCheck.Result result = check.run(source, target);
      if (!result.isComplete()) {
        if (!force) {
          throw new IOException(
              ("cannot move the source to %s: %s. Copy the objects so that they keep their ETags,"
                      + " or pass --force to accept unreadable files")
                  .formatted(SourceCommand.describe(target), result.problem()));
        }
        System.err.printf(
            "curvefs: warning: %s; 'curvefs fsck %s' lists the files%n", result.problem(), name);
      }
      found += result.found();
      sampled += result.sampled();
      targets.add(target);
    }
    SourceRegistryClient.move(client, name, targets);
    new SettingsWait(client).forServersAndMounts(name);
    System.out.printf(
        "%s %s, where %d of %d sampled objects are readable%n",
        ImportSources.haveSameLocation(first, moved)
            ? "the source is already"
            : "moved " + SourceCommand.describe(first) + " to",
        SourceCommand.describe(moved),
        found,
        sampled);
  }

  /** Accepts a name or an {@code s3://} URL. */
  private static String bucketName(String typed) {
    S3Prefix parsed = S3Prefix.parse(typed.contains("://") ? typed : "s3://" + typed);
    if (!parsed.prefix().isEmpty()) {
      throw new IllegalArgumentException(
          "a source keeps its prefix when it moves: pass only '%s' to --new-bucket"
              .formatted(parsed.bucket()));
    }
    return parsed.bucket();
  }
}
