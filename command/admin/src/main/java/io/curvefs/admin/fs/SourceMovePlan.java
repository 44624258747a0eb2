package io.curvefs.admin.fs;

import io.curvefs.admin.inspect.SourceCommandLines;
import io.curvefs.admin.inspect.SourceMoveCheck;
import io.curvefs.admin.support.AdminClient;
import io.curvefs.client.text.TerminalEscaper;
import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.objectstore.S3Location;
import io.curvefs.objectstore.s3.AddressingStyleDetector;
import io.curvefs.proto.ImportSource;
import io.curvefs.proto.ObjectStoreConfig;
import io.curvefs.slice.ImportSources;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Decides which import sources follow their file system's bucket to a new endpoint. The others
 * stay, because the bucket may have moved to another store without them. Changes nothing. Not
 * thread-safe.
 */
public final class SourceMovePlan {
  private final String fileSystem;
  private final ObjectStoreConfig from;
  private final ObjectStoreConfig to;
  private final List<ImportSource> moves = new ArrayList<>();
  private final List<String> warnings = new ArrayList<>();

  /** Set once the new endpoint has not responded, so that it costs one timeout. */
  private @Nullable ObjectStoreException outage;

  private @Nullable SourceMoveCheck check;

  private SourceMovePlan(String fileSystem, ObjectStoreConfig from, ObjectStoreConfig to) {
    this.fileSystem = fileSystem;
    this.from = from;
    this.to = to;
  }

  /**
   * Checks the sources at the old endpoint.
   *
   * @param sources those of the file system, with their keys
   * @param from the old location of the file system's bucket
   * @param to its new location, with its keys
   */
  public static SourceMovePlan of(
      AdminClient client,
      String fileSystem,
      List<ImportSource> sources,
      ObjectStoreConfig from,
      ObjectStoreConfig to)
      throws IOException {
    SourceMovePlan plan = new SourceMovePlan(fileSystem, from, to);
    List<ImportSource> affected =
        sources.stream().filter(source -> isAffected(source, from, to)).toList();
    if (affected.isEmpty()) {
      return plan;
    }
    for (ImportSource source : affected) {
      plan.add(client, affected, source);
    }
    return plan;
  }

  /** Whether the source is at the endpoint that the file system's bucket leaves. */
  public static boolean isAffected(
      ImportSource source, ObjectStoreConfig from, ObjectStoreConfig to) {
    return ImportSources.isSameEndpoint(source.getStore().getEndpoint(), from.getEndpoint())
        && !ImportSources.isSameEndpoint(from.getEndpoint(), to.getEndpoint());
  }

  private void add(AdminClient client, List<ImportSource> affected, ImportSource source)
      throws IOException {
    String bucket = source.getStore().getBucket();
    List<String> buckets =
        bucket.equals(from.getBucket()) && !bucket.equals(to.getBucket())
            ? List.of(to.getBucket(), bucket)
            : List.of(bucket);
    List<String> problems = new ArrayList<>();
    for (String candidate : buckets) {
      ImportSource target;
      try {
        target = probed(source, candidate);
      } catch (ObjectStoreException | IllegalArgumentException e) {
        problems.add(TerminalEscaper.escape(String.valueOf(e.getMessage())));
        continue;
      }
      if (check == null) {
        check = new SourceMoveCheck(client, fileSystem, affected);
      }
      SourceMoveCheck.Result result = check.run(source, target);
      // Leaving an endpoint that no longer serves the objects cannot make a file unreadable.
      if (result.isComplete() || (result.lost() == 0 && result.found() > 0)) {
        moves.add(target);
        if (!result.isComplete()) {
          warnings.add(
              "%s has moved, but %s; 'curvefs fsck %s' lists the files"
                  .formatted(url(target), result.problem(), fileSystem));
        }
        return;
      }
      problems.add(result.problem());
    }
    keep(source, problems.get(0));
  }

  /** Returns the source at the new endpoint, after listing it there. */
  private ImportSource probed(ImportSource source, String bucket) throws ObjectStoreException {
    if (outage != null) {
      throw outage;
    }
    ImportSource.Builder target = source.toBuilder();
    ObjectStoreConfig.Builder store = target.getStoreBuilder();
    store.setEndpoint(to.getEndpoint()).setBucket(bucket).clearVirtualHost();
    if (!to.getRegion().equals(from.getRegion())) {
      store.setRegion(to.getRegion());
    }
    if (source.getInheritsKeys()) {
      target.setAnonymous(false);
      store.setAccessKey(to.getAccessKey()).setSecretKey(to.getSecretKey());
    }
    try {
      S3Location found =
          AddressingStyleDetector.detect(S3Location.of(target.build(), to), source.getPrefix());
      store.setVirtualHost(found.virtualHost());
      return target.build();
    } catch (ObjectStoreException e) {
      if (e.kind() == ObjectStoreException.Kind.UNREACHABLE) {
        outage = e;
      }
      throw e;
    }
  }

  private void keep(ImportSource source, String reason) {
    warnings.add(
        "the source %s stays at %s, because its check at the new endpoint failed: %s. To move it, run:%n  %s"
            .formatted(
                url(source),
                S3Location.of(source.getStore()).display(),
                reason,
                SourceCommandLines.move(fileSystem, source, to.getEndpoint())));
  }

  private static String url(ImportSource source) {
    return TerminalEscaper.escape(ImportSources.url(source));
  }

  /** Returns the sources that follow, at their new location. */
  public List<ImportSource> moves() {
    return List.copyOf(moves);
  }

  /** Reports the plan after it was carried out; with {@code quiet}, only its warnings. */
  public void print(boolean quiet) {
    if (!quiet) {
      for (ImportSource moved : moves) {
        System.out.println(
            "the source " + url(moved) + " is now at " + S3Location.of(moved.getStore()).display());
      }
    }
    warnings.forEach(warning -> System.err.println("curvefs: warning: " + warning));
  }
}
