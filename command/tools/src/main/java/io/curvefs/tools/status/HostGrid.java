package io.curvefs.tools.status;

import static io.curvefs.tools.page.HtmlPage.escape;
import static java.util.stream.Collectors.joining;

import io.curvefs.admin.status.ClusterOverview;
import io.curvefs.admin.status.MountSet;
import io.curvefs.admin.status.MountSet.CacheUsage;
import io.curvefs.admin.status.StatusFindings;
import io.curvefs.client.text.ByteSize;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Draws a square for each host. Its colour is the host's state, and its fill the use of the disk
 * cache. The hosts are sorted by name, so that a failed rack appears as a row.
 */
final class HostGrid {
  /** With more hosts, only those that need attention are named outside the tooltips. */
  private static final int LABELLED_HOSTS_MAX = 48;

  private static final int ATTENTION_HOSTS_MAX = 24;

  /** Orders gpu9 before gpu10. */
  private static final Comparator<String> BY_NAME =
      Comparator.comparing((String name) -> name.replaceAll("[0-9]+", ""))
          .thenComparingInt(String::length)
          .thenComparing(Comparator.naturalOrder());

  /** The state of a host; the first that applies is shown. */
  private enum HostState {
    LOST("bad", "write-back journal not mounted"),
    TROUBLED("bad", "calls fail or stall, or the store is unusable"),
    SILENT("silent", "no heartbeat"),
    WARMUP_FAILED("behind", "a warmup has failed"),
    UPLOADING("leader", "uploading write-back data"),
    RUNNING("good", "running");

    private final String style;
    private final String text;

    HostState(String style, String text) {
      this.style = style;
      this.text = text;
    }
  }

  private record Host(String name, MountSet mounts, boolean isLost) {
    HostState state() {
      if (isLost) {
        return HostState.LOST;
      } else if (mounts.troubled().size() > 0) {
        return HostState.TROUBLED;
      } else if (mounts.silent().size() > 0) {
        return HostState.SILENT;
      } else if (mounts.failedWarmups() > 0) {
        return HostState.WARMUP_FAILED;
      }
      return mounts.pendingBytes() > 0 ? HostState.UPLOADING : HostState.RUNNING;
    }

    /** Returns the state, with the mount points that are in it. */
    String stateText() {
      MountSet affected =
          switch (state()) {
            case TROUBLED -> mounts.troubled();
            case SILENT -> mounts.silent();
            default -> new MountSet(List.of());
          };
      List<String> places =
          affected.mounts().stream().map(mount -> mount.getSession().getMountPoint()).toList();
      return state().text + (places.isEmpty() ? "" : ": " + StatusFindings.someOf(places));
    }

    boolean needsAttention() {
      return state() != HostState.RUNNING && state() != HostState.UPLOADING;
    }

    String details() {
      CacheUsage disk = mounts.diskCaches();
      return StatusFindings.counted(mounts.size(), "mount")
          + (disk.bytesMax() == 0
              ? ""
              : ", %s of %s cached"
                  .formatted(ByteSize.text(disk.bytes()), ByteSize.text(disk.bytesMax())))
          + (mounts.pendingBytes() == 0
              ? ""
              : ", " + ByteSize.text(mounts.pendingBytes()) + " not uploaded");
    }
  }

  private HostGrid() {}

  /** Returns the grid, or nothing if no host is known. */
  static String render(ClusterOverview overview) {
    Set<String> lost = overview.lostHosts();
    Map<String, MountSet> byName = new TreeMap<>(BY_NAME);
    lost.forEach(name -> byName.put(name, new MountSet(List.of())));
    byName.putAll(overview.knownMounts().byHost());
    List<Host> hosts =
        byName.entrySet().stream()
            .map(host -> new Host(host.getKey(), host.getValue(), lost.contains(host.getKey())))
            .toList();
    if (hosts.isEmpty()) {
      return "";
    } else if (hosts.size() <= LABELLED_HOSTS_MAX) {
      return legend(hosts) + cards(hosts.stream());
    }
    return legend(hosts)
        + hosts.stream()
            .map(HostGrid::square)
            .collect(joining("", "<div class=\"hosts\">", "</div>"))
        + cards(
            hosts.stream()
                .filter(Host::needsAttention)
                .sorted(Comparator.comparing(Host::state))
                .limit(ATTENTION_HOSTS_MAX));
  }

  private static String legend(List<Host> hosts) {
    return hosts.stream()
        .collect(Collectors.groupingBy(Host::state, TreeMap::new, Collectors.counting()))
        .entrySet()
        .stream()
        .map(
            state ->
                "<span class=\"key %s\">%s: %d</span> "
                    .formatted(state.getKey().style, state.getKey().text, state.getValue()))
        .collect(
            joining(
                "",
                "<p class=\"legend\">",
                "<span class=\"note\">A square fills up with its disk cache.</span></p>"));
  }

  private static String square(Host host) {
    CacheUsage disk = host.mounts().diskCaches();
    long percent = disk.bytesMax() == 0 ? 0 : Math.min(100, 100 * disk.bytes() / disk.bytesMax());
    return """
        <svg class="host %s"><title>%s: %s; %s</title><rect class="frame" width="100%%" height="100%%"/>\
        <rect y="%d%%" width="100%%" height="%d%%"/></svg>
        """
        .formatted(
            host.state().style,
            escape(host.name()),
            escape(host.stateText()),
            host.details(),
            100 - percent,
            percent);
  }

  private static String cards(Stream<Host> hosts) {
    return hosts
        .map(
            host ->
                "<div>%s<span><b>%s</b><br><small>%s</small></span></div>"
                    .formatted(
                        square(host),
                        escape(host.name()),
                        host.needsAttention() ? escape(host.stateText()) : host.details()))
        .collect(joining("", "<div class=\"cards\">", "</div>"));
  }
}
