package io.curvefs.client.quota;

import com.google.protobuf.ByteString;
import io.curvefs.client.meta.MetaClient;
import io.curvefs.client.meta.MetaOptions;
import io.curvefs.client.meta.NamespaceClient;
import io.curvefs.id.InodeId;
import io.curvefs.proto.QuotaUse;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.function.LongConsumer;

/**
 * Compares a tree's actual usage with the metaservers' quota counters. A walk is not a snapshot, so
 * a difference is reported only if a second walk confirms it. Not thread-safe.
 */
public final class QuotaCheck {
  private final MetaClient meta;
  private final Sums sums;
  private final LongConsumer progress;

  /** Supplies the metaservers' counters once counting has finished. */
  @FunctionalInterface
  public interface Sums {
    Map<InodeId, QuotaUse> settled() throws IOException;
  }

  /** Whether a quota's counters match the tree. */
  public enum Outcome {
    RIGHT,
    WRONG,
    /** The tree was modified during the walks, so the result is inconclusive. */
    CHANGING
  }

  /** A quota's counters and the usage that the walk found. The root's path is empty. */
  public record Compared(
      ByteString path, QuotaUse counted, long bytes, long inodes, Outcome outcome) {}

  /**
   * A directory, and the number of its inodes that are charged to other quotas than those of their
   * ancestors.
   */
  public record Miscounted(InodeId directory, ByteString path, long inodes) {}

  /** The result of a check, with the number of entries examined. */
  public record Findings(long names, List<Compared> quotas, List<Miscounted> directories) {
    public boolean hasDifference() {
      return !directories.isEmpty()
          || quotas.stream().anyMatch(one -> one.outcome == Outcome.WRONG);
    }
  }

  /**
   * Creates a check.
   *
   * @param progress receives the number of entries that a walk has seen
   */
  public QuotaCheck(MetaClient meta, Sums sums, LongConsumer progress) {
    this.meta = meta;
    this.sums = sums;
    this.progress = progress;
  }

  public Findings check(InodeId top, ByteString path) throws IOException {
    Findings first = walk(top, path);
    if (first.directories.isEmpty()
        && first.quotas.stream().allMatch(one -> one.outcome == Outcome.RIGHT)) {
      return first;
    }

    Findings second = walk(top, path);
    return new Findings(
        second.names,
        second.quotas.stream().map(one -> confirmed(one, first)).toList(),
        second.directories.stream().filter(first.directories::contains).toList());
  }

  private static Compared confirmed(Compared one, Findings earlier) {
    return one.outcome != Outcome.WRONG || earlier.quotas.contains(one)
        ? one
        : new Compared(one.path, one.counted, one.bytes, one.inodes, Outcome.CHANGING);
  }

  private Findings walk(InodeId top, ByteString path) throws IOException {
    Map<InodeId, QuotaUse> before = sums.settled();
    TreeCensus census = new TreeCensus(new NamespaceClient(meta, MetaOptions.DEFAULTS), progress);
    census.walk(top, path);
    Map<InodeId, QuotaUse> after = sums.settled();

    List<Compared> quotas = new ArrayList<>();
    census
        .sums()
        .forEach(
            (directory, found) -> {
              QuotaUse counted = after.getOrDefault(directory, QuotaUse.getDefaultInstance());
              Outcome outcome = Outcome.RIGHT;
              if (counted.getBytes() != found.bytes() || counted.getInodes() != found.inodes()) {
                boolean isStill =
                    counted.equals(before.getOrDefault(directory, QuotaUse.getDefaultInstance()));
                outcome = isStill ? Outcome.WRONG : Outcome.CHANGING;
              }
              quotas.add(
                  new Compared(found.path(), counted, found.bytes(), found.inodes(), outcome));
            });
    List<Miscounted> directories = new ArrayList<>();
    census
        .strays()
        .forEach(
            (directory, strays) ->
                directories.add(new Miscounted(directory, strays.path(), strays.count())));
    return new Findings(census.names(), quotas, directories);
  }
}
