package io.curvefs.metaserver.coordinator.session;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.proto.FileSystem;
import io.curvefs.proto.Session;
import io.curvefs.proto.VanishedMount;
import java.time.Duration;
import java.util.List;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

class VanishedMountsTest {
  private long nanos;
  private final VanishedMounts vanished = new VanishedMounts(() -> nanos);

  private static Session session(int fileSystem, String host, String mountPoint) {
    return Session.newBuilder()
        .setFileSystem(fileSystem)
        .setHost(host)
        .setMountPoint(mountPoint)
        .build();
  }

  private List<String> hosts(Session... live) {
    FileSystem visible = FileSystem.newBuilder().setId(1).setName("train").build();
    return vanished.of(List.of(visible), List.of(live)).stream()
        .map(VanishedMount::getHost)
        .toList();
  }

  @Test
  void a_mount_is_listed_for_a_day_and_only_with_its_file_system() {
    vanished.add(
        List.of(session(1, "a", "/mnt"), session(2, "b", "/mnt"), session(1, "c", "gc")),
        List.of(),
        any -> 0);

    nanos = Duration.ofDays(1).toNanos() - 1;
    assertThat(hosts()).containsExactly("a");
    nanos++;
    assertThat(hosts()).isEmpty();
  }

  @Test
  void a_mount_that_is_back_is_not_listed() {
    List<Session> all =
        List.of(session(1, "a", "/mnt"), session(1, "b", "/mnt"), session(1, "c", "/mnt"));
    vanished.add(all, List.of(all.get(0), session(1, "c", "/other")), any -> 0);

    assertThat(hosts(all.get(1))).containsExactly("c");
  }

  @Test
  void a_full_list_drops_the_oldest() {
    vanished.add(
        IntStream.rangeClosed(0, VanishedMounts.MOUNTS_MAX)
            .mapToObj(i -> session(1, "h" + i, "/mnt"))
            .toList(),
        List.of(),
        any -> 0);

    assertThat(hosts()).hasSize(VanishedMounts.MOUNTS_MAX).endsWith("h1");
  }
}
