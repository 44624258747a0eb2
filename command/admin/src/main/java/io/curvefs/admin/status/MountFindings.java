package io.curvefs.admin.status;

import static io.curvefs.admin.status.StatusFindings.counted;
import static io.curvefs.admin.status.StatusFindings.someOf;

import io.curvefs.admin.support.DurationFormat;
import io.curvefs.client.text.ByteSize;
import io.curvefs.proto.Client;
import io.curvefs.proto.MountTrouble;
import io.curvefs.proto.VanishedMount;
import io.curvefs.runtime.auth.AccessToken;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Comparator;
import java.util.List;
import java.util.TreeMap;
import java.util.regex.Pattern;
import java.util.stream.Collectors;

/** Words what the mounts have reported, and their silence. Mounts with one cause share a line. */
final class MountFindings {
  /** The parts in which the messages of one cause differ: names of objects, numbers and ids. */
  private static final Pattern DETAILS =
      Pattern.compile("s3://.*?(?=: )|reading '.*?' failed|'[^' ]*'|[^\\s(),:;']*\\d[^\\s(),:;']*");

  private record Report(Client mount, MountTrouble trouble) {}

  private MountFindings() {}

  /** Returns a line for each cause of current trouble, and one for data that may be lost. */
  static List<String> problems(MountSet mounts, List<VanishedMount> vanished) {
    List<Report> reports = new ArrayList<>();
    for (Client mount : mounts.mounts()) {
      MountSet.currentTroubles(mount).forEach(trouble -> reports.add(new Report(mount, trouble)));
    }
    List<String> lines = new ArrayList<>(describe(reports));
    MountSet silent = mounts.silent().where(mount -> mount.getStagedBytes() > 0);
    if (silent.size() > 0) {
      lines.add(
          "the heartbeats of %s have stopped, with %s of write-back data not uploaded: check the host and its network"
              .formatted(places(silent), ByteSize.text(silent.pendingBytes())));
    }
    List<VanishedMount> lockedOut =
        vanished.stream().filter(mount -> mount.getExpiredToken() != 0).toList();
    if (!lockedOut.isEmpty()) {
      lines.add(
          "calls fail on %s, because the token has expired: put a new one in the token file, or run 'curvefs cluster token revoke %s' if its mounts are no longer needed"
              .formatted(
                  someOf(lockedOut.stream().map(MountFindings::describe).toList()),
                  AccessToken.idText(lockedOut.get(0).getExpiredToken())));
    }
    List<String> ahead =
        vanished.stream().filter(MountFindings::isAhead).map(MountFindings::describe).toList();
    if (!ahead.isEmpty()) {
      lines.add(
          "calls fail on %s, because the metadata has returned to an earlier state: stop the metaservers and run 'curvefs cluster rebuild', unless you have done that since, and then mount again"
              .formatted(someOf(ahead)));
    }
    return lines;
  }

  /** Whether a mount still reports that it has seen a later state than the metaservers have. */
  private static boolean isAhead(VanishedMount mount) {
    return mount.getHasLostHistory()
        && mount.getAgeSeconds() < MountSet.TROUBLE_CURRENT_FOR.toSeconds();
  }

  /** Returns the troubles that are over, and the mounts that have gone without pending data. */
  static List<String> notes(MountSet mounts, List<VanishedMount> vanished) {
    List<Report> reports = new ArrayList<>();
    for (Client mount : mounts.where(one -> MountSet.currentTroubles(one).isEmpty()).mounts()) {
      mount.getTroubles().getTroublesList().stream()
          .filter(trouble -> trouble.getKind() != MountTrouble.Kind.UNUSABLE_STORE)
          .forEach(trouble -> reports.add(new Report(mount, trouble)));
    }
    List<String> lines = new ArrayList<>();
    describe(reports).forEach(line -> lines.add("earlier, " + line));
    MountSet silent = mounts.silent().where(mount -> mount.getStagedBytes() == 0);
    if (silent.size() > 0) {
      lines.add("the heartbeats of %s have stopped".formatted(places(silent)));
    }
    List<VanishedMount> gone =
        vanished.stream().filter(mount -> !mount.getHasLostHistory()).toList();
    if (!gone.isEmpty()) {
      lines.add(
          "%s stopped sending heartbeats in the last day, without an unmount: %s. If such a host still runs, check its network and the mount's log"
              .formatted(
                  counted(gone.size(), "mount"),
                  someOf(gone.stream().map(MountFindings::describe).toList())));
    }
    MountSet older = mounts.where(mount -> mount.hasWorker() && !mount.hasTroubles());
    if (older.size() > 0) {
      lines.add(
          "failed and stalled calls are unknown on %s: finish the upgrade of the metaservers and mounts"
              .formatted(places(older)));
    }
    return lines;
  }

  /** The order does not depend on the ages, so that the lines of a served page stay in place. */
  private static List<String> describe(List<Report> reports) {
    return reports.stream()
        .sorted(Comparator.comparingLong(report -> report.trouble.getAgeSeconds()))
        .collect(
            Collectors.groupingBy(
                report ->
                    report.trouble.getKind()
                        + DETAILS.matcher(report.trouble.getCause()).replaceAll(""),
                TreeMap::new,
                Collectors.toList()))
        .values()
        .stream()
        .sorted(Comparator.comparingInt(similar -> -similar.size()))
        .map(MountFindings::describeSimilar)
        .toList();
  }

  /** Takes the reports of one cause, the latest first. */
  private static String describeSimilar(List<Report> similar) {
    Report latest = similar.get(0);
    String where = places(new MountSet(similar.stream().map(Report::mount).toList()));
    String when = ago(latest.trouble.getAgeSeconds());
    long wait = similar.stream().mapToLong(one -> one.trouble.getWaitSeconds()).max().orElse(0);
    String symptom =
        switch (latest.trouble.getKind()) {
          case FAILED_CALLS -> "calls failed on %s, last %s".formatted(where, when);
          case STALLED_CALLS ->
              "calls stalled for %s on %s, last %s"
                  .formatted(DurationFormat.approximate(Duration.ofSeconds(wait)), where, when);
          case UNUSABLE_STORE -> "the object store is unusable for " + where;
          case KIND_UNSPECIFIED, UNRECOGNIZED -> "there is trouble on " + where;
        };
    boolean isShared =
        similar.stream().allMatch(one -> one.trouble.getCause().equals(latest.trouble.getCause()));
    return symptom
        + (isShared ? "" : "; on " + latest.mount.getSession().getHost())
        + ": "
        + latest.trouble.getCause();
  }

  private static String describe(VanishedMount mount) {
    return "%s:%s (%s)"
        .formatted(mount.getHost(), mount.getMountPoint(), ago(mount.getAgeSeconds()));
  }

  private static String ago(long seconds) {
    return DurationFormat.approximate(Duration.ofSeconds(seconds)) + " ago";
  }

  private static String places(MountSet mounts) {
    Collection<String> places =
        mounts.mounts().stream()
            .map(mount -> mount.getSession().getHost() + ":" + mount.getSession().getMountPoint())
            .sorted()
            .toList();
    return someOf(places);
  }
}
