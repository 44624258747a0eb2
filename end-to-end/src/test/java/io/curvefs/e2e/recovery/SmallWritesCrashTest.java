package io.curvefs.e2e.recovery;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Await;
import io.curvefs.e2e.fixture.Cluster;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.Scrape;
import io.curvefs.e2e.fixture.Shell;
import io.curvefs.e2e.fixture.Storage;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/** Closed files that are only in the Raft log survive the loss of their writer and leader. */
@Tag("long")
@Timeout(300)
class SmallWritesCrashTest {
  private static final Duration TIMEOUT = Duration.ofMinutes(2);

  @Test
  void killing_the_writer_and_the_leader_while_the_store_is_down_loses_nothing() {
    try (Cluster cluster = new Cluster(3)) {
      cluster.createFileSystem(Storage.BUCKET, "fs");
      Await.until(
          "small writes on all metaservers",
          TIMEOUT,
          () -> cluster.fs("set", "fs", "--small-writes=on").exit() == 0);
      Mount writer = cluster.unmounted("fs", "cache_size=0", "s3_timeout=3");
      Mount reader = cluster.unmounted("fs", "cache_size=0");
      Mount.mountAll(writer, reader);
      writer.awaitSmallWrites();
      ProcessHandle worker = ProcessHandle.of(writer.pid()).orElseThrow();
      cluster.s3().kill();

      // The leader declines small writes once an upload has failed, so a later close may fail.
      List<String> closed =
          Shell.bash(
                  writer.root(),
                  "for n in $(seq 500 500 10000); do seq $n | dd of=$n status=none || break; echo $n; done")
              .lines()
              .toList();
      assertThat(closed).isNotEmpty();
      Mount.kill(worker);
      cluster.metaserver(leaderWithBacklog(cluster)).kill();

      String compare = "for n in " + String.join(" ", closed) + "; do seq $n | cmp - $n; done";
      Shell.bash(reader.root(), compare);
      cluster.startS3();
      reader.awaitUploads();
      reader.dropCaches();
      Shell.bash(reader.root(), compare);
      cluster.fsck("fs", "--read").ok();
      JsonNode gc =
          JsonMapper.shared().readTree(cluster.run(List.of("gc", "fs", "--json")).ok().out());
      assertThat(gc.required("used_objects").asInt()).isEqualTo(closed.size());
      assertThat(List.of("leaked_objects", "young_objects", "session_objects"))
          .allMatch(key -> gc.required(key).asInt() == 0);
    }
  }

  private static int leaderWithBacklog(Cluster cluster) {
    int[] id = {0};
    Await.until(
        "a leader with a backlog",
        TIMEOUT,
        () -> {
          id[0] = id[0] % 3 + 1;
          return Scrape.of(cluster.metrics(id[0])).samples().entrySet().stream()
              .anyMatch(
                  sample ->
                      sample.getKey().startsWith("curvefs_inline_backlog_blocks")
                          && sample.getValue() > 0);
        });
    return id[0];
  }
}
