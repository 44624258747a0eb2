package io.curvefs.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.e2e.testing.Await;
import io.curvefs.e2e.testing.Mount;
import io.curvefs.e2e.testing.SharedCluster;
import io.curvefs.e2e.testing.Shell;
import io.curvefs.e2e.testing.Storage;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Two hosts' mounts of one file system: what one has closed, the other sees when it opens. */
@Timeout(300)
@Tag("volumes")
class TwoMountsTest {
  private static Mount here;
  private static Mount there;

  @BeforeAll
  static void mount() {
    String fileSystem = SharedCluster.newFileSystem();
    here = SharedCluster.get().mount(fileSystem);
    there = SharedCluster.get().mount(fileSystem);
  }

  @AfterAll
  static void unmount() {
    here.unmount();
    there.unmount();
  }

  @Test
  void a_file_is_seen_whole_as_soon_as_it_is_closed() throws IOException {
    for (int round = 0; round < 15; round++) {
      byte[] content = new byte[1 + round * 130_000];
      Arrays.fill(content, (byte) round);
      Files.write(here.path("closed"), content);
      assertThat(Files.readAllBytes(there.path("closed"))).as("round %d", round).isEqualTo(content);
    }
  }

  @Test
  void a_file_that_stays_open_there_is_seen_to_grow_here() throws IOException {
    try (OutputStream log = Files.newOutputStream(there.path("still-open"))) {
      log.write(new byte[100]);
      Await.until(
          "its bytes",
          Duration.ofMinutes(1),
          () -> here.path("still-open").toFile().length() == 100);
    }
  }

  @Test
  void growing_and_shrinking_are_seen_at_the_next_open_whatever_was_cached() throws IOException {
    Path ours = here.path("changing");
    Path theirs = there.path("changing");
    for (int round = 0; round < 12; round++) {
      String content = "round " + round + "x".repeat((round * 7919) % 20_000);
      Files.writeString(ours, content);
      assertThat(Files.readString(theirs)).as("round %d", round).isEqualTo(content);
      Files.writeString(theirs, "tail " + round, StandardOpenOption.APPEND);
      assertThat(Files.readString(ours)).as("back %d", round).isEqualTo(content + "tail " + round);
    }
  }

  @Test
  void appends_of_both_in_turn_follow_each_other() throws IOException {
    StringBuilder expected = new StringBuilder();
    for (int round = 0; round < 40; round++) {
      String part = round + ";";
      expected.append(part);
      // As a shell does it: nobody looks at the file before.
      Shell.bash((round % 2 == 0 ? here : there).root(), "printf '%s' '" + part + "' >> turns");
      if (round % 10 == 9) {
        Shell.bash((round % 20 == 9 ? here : there).root(), "truncate -s 0 turns");
        expected.setLength(0);
      }
    }
    Shell.bash(here.root(), "printf end >> turns");
    assertThat(Files.readString(there.path("turns"))).isEqualTo(expected + "end");
  }

  /** As a training job on each host keeps one log open. */
  @Test
  void appends_to_a_file_that_both_keep_open_do_not_overwrite_each_other() throws Exception {
    Path log = here.path("shared.log");
    Files.createFile(log);
    StringBuilder expected = new StringBuilder();
    try (FileChannel ours = FileChannel.open(log, StandardOpenOption.APPEND);
        FileChannel theirs =
            FileChannel.open(there.path("shared.log"), StandardOpenOption.APPEND)) {
      for (int round = 0; round < 4; round++) {
        String line = "line " + round + "x".repeat(round * 1_000) + "\n";
        expected.append(line);
        FileChannel writer = round % 2 == 0 ? ours : theirs;
        writer.write(ByteBuffer.wrap(line.getBytes(StandardCharsets.US_ASCII)));
        writer.force(false);
        Thread.sleep(1_200); // attr_timeout
        assertThat(Files.readString(log)).as("here, round %d", round).isEqualTo(expected + "");
      }
    }
    assertThat(Files.readString(there.path("shared.log"))).isEqualTo(expected + "");
  }

  @Test
  void a_directory_that_was_replaced_there_does_not_list_as_empty_here() {
    Shell.bash(here.root(), "mkdir set next; touch set/old next/new");
    Shell.bash(there.root(), "cat set/old");
    Shell.bash(here.root(), "mv set away; mv next set; rm -r away");
    assertThat(Shell.bash(there.root(), "ls set").strip()).isEqualTo("new");
  }

  @Test
  void a_reader_that_follows_a_growing_file_never_sees_zeros() throws Exception {
    Path log = here.path("log");
    Files.createFile(log);
    Thread writer =
        new Thread(
            () -> {
              for (int i = 0; i < 60; i++) {
                try {
                  Files.write(log, new byte[] {'a', 'b', 'c', 'd'}, StandardOpenOption.APPEND);
                } catch (IOException e) {
                  throw new UncheckedIOException(e);
                }
              }
            });
    writer.start();
    int longest = 0;
    while (longest < 4 * 60) {
      byte[] read = Files.readAllBytes(there.path("log"));
      assertThat(read.length).isGreaterThanOrEqualTo(longest);
      for (int i = 0; i < read.length; i++) {
        assertThat(read[i]).as("byte %d of %d", i, read.length).isEqualTo((byte) ('a' + i % 4));
      }
      longest = read.length;
    }
    writer.join();
  }

  @Test
  void both_may_create_the_same_file_to_append_to_it() throws Exception {
    String rank = "for i in $(seq 50); do echo line >> log$i || exit 1; done";
    Shell.bash(
        here.root(),
        "mkdir ranks; cd ranks; (%s) & first=$!; cd %s; (%s) && wait $first"
            .formatted(rank, there.path("ranks"), rank));
  }

  @Test
  void a_file_that_was_replaced_there_a_moment_ago_can_be_opened_here() throws IOException {
    Files.writeString(here.path("latest"), "0");
    for (int round = 1; round <= 15; round++) {
      assertThat(Files.size(there.path("latest"))).as("the kernel knows its inode").isPositive();
      Files.writeString(here.path("latest.new"), "round " + round);
      Files.move(here.path("latest.new"), here.path("latest"), StandardCopyOption.ATOMIC_MOVE);
      assertThat(Files.readString(there.path("latest"))).startsWith("round ");
    }
  }

  /** Linux looks a name up twice at most, and the file may be another one each time. */
  @Test
  void a_file_that_is_replaced_there_all_the_time_can_always_be_opened_here() throws Exception {
    Shell.bash(here.root(), "for i in model $(seq 80); do echo -n whole > $i; done");
    AtomicBoolean over = new AtomicBoolean();
    List<CompletableFuture<?>> readers = new ArrayList<>();
    for (int reader = 0; reader < 2; reader++) {
      readers.add(
          CompletableFuture.runAsync(
              () -> {
                while (!over.get()) {
                  assertThat(there.path("model")).hasContent("whole");
                }
              }));
    }
    try {
      Shell.bash(here.root(), "perl -e 'rename $_, \"model\" or die $! for 1 .. 80'");
    } finally {
      over.set(true);
    }
    for (CompletableFuture<?> reader : readers) {
      reader.get(60, TimeUnit.SECONDS);
    }
  }

  /**
   * What a listing brought answers once more than its time: the kernel then asks for what is gone.
   */
  @Test
  void a_link_that_was_replaced_there_after_a_listing_here_leads_to_its_file() {
    Shell.bash(
        here.root(), "mkdir run; cd run; echo found > target; ln -s target link; touch next");
    String replace = "ln -s target link.new && mv -T link.new link";
    assertThat(
            Shell.bash(
                there.path("run"),
                """
                for i in 1 2; do
                  ls > names; sleep 0.8; cat next
                  (cd %s && %s)
                  sleep 0.3; cat link
                done
                """
                    .formatted(here.path("run"), replace)))
        .isEqualTo("found\nfound\n");
  }

  @Test
  void a_directory_that_was_replaced_there_a_moment_ago_is_the_new_one_here() {
    Shell.bash(here.root(), "mkdir old new; echo old > old/f; echo new > new/f");
    assertThat(Shell.bash(there.root(), "cat old/f")).isEqualTo("old\n");
    Shell.bash(here.root(), "mv old away; mv new old; rm -r away");
    assertThat(Shell.bash(there.root(), "cat old/f; touch old/g; ls old")).isEqualTo("new\nf\ng\n");
  }

  @Test
  void what_is_appended_here_to_a_file_that_was_replaced_there_is_in_the_new_one()
      throws IOException {
    Files.writeString(here.path("journal"), "old\n");
    Shell.bash(there.root(), "cat journal");
    Shell.bash(here.root(), "echo new > journal.new; mv journal.new journal");
    Shell.bash(there.root(), "echo more >> journal");
    assertThat(Files.readString(here.path("journal"))).isEqualTo("new\nmore\n");
  }

  @Test
  void a_file_unlinked_there_stays_readable_here_until_it_is_closed() throws IOException {
    byte[] content = new byte[300_000];
    Arrays.fill(content, (byte) 'k');
    Files.write(here.path("kept"), content);
    here.dropCaches();
    long stored;
    try (InputStream open = Files.newInputStream(here.path("kept"))) {
      assertThat(open.read()).isEqualTo('k');
      Files.delete(there.path("kept"));
      here.dropCaches();
      assertThat(open.readAllBytes()).hasSize(content.length - 1);
      stored = stored();
    }
    Await.until("the content's end", Duration.ofSeconds(60), () -> stored() < stored);
  }

  /** Objects, or bytes of files on the volume. */
  private static long stored() {
    return switch (Storage.CHOSEN) {
      case BUCKET -> SharedCluster.get().objects().size();
      case VOLUME -> SharedCluster.get().usage(here.fileSystem()).used();
    };
  }

  @Test
  void names_made_and_removed_there_are_seen_here_within_the_timeout() throws IOException {
    Path dir = Files.createDirectory(here.path("names"));
    Files.createFile(there.path("names/f"));
    assertThat(Files.exists(dir.resolve("f"))).isTrue();
    Files.delete(there.path("names/f"));
    Await.until("the name's end", Duration.ofSeconds(20), () -> !Files.exists(dir.resolve("f")));
    Files.move(there.path("names"), there.path("renamed"));
    Await.until("the new name", Duration.ofSeconds(20), () -> Files.exists(here.path("renamed")));
  }

  @Test
  void both_create_in_one_directory_and_no_name_is_lost_or_twice() {
    Shell.bash(here.root(), "mkdir both");
    String loop =
        "for i in $(seq 100); do (set -C; echo $0 > both/n$i) 2>/dev/null && echo won; done | wc -l";
    String script =
        "(cd %1$s; bash -c '%3$s' here) > /tmp/won1 & (cd %2$s; bash -c '%3$s' there) > /tmp/won2; wait;"
            + " cat /tmp/won1 /tmp/won2; rm /tmp/won1 /tmp/won2";
    String[] won =
        Shell.bash(here.root(), script.formatted(here.root(), there.root(), loop)).split("\n");

    assertThat(Integer.parseInt(won[0]) + Integer.parseInt(won[1])).isEqualTo(100);
    assertThat(Shell.bash(there.root(), "ls both | wc -l")).isEqualTo("100\n");
  }

  @Test
  void a_read_only_mount_and_a_sub_directory_show_what_they_say() throws IOException {
    Files.createDirectories(here.path("sub/dir"));
    Files.writeString(here.path("sub/dir/f"), "below");
    Mount sub = SharedCluster.get().mount(here.fileSystem(), "ro", "subdir=/sub/dir");
    try {
      assertThat(Files.readString(sub.path("f"))).isEqualTo("below");
      assertThat(Shell.bash(sub.root(), "ls -a")).isEqualTo(".\n..\nf\n");
      assertThatThrownBy(() -> Files.createFile(sub.path("g"))).hasMessageContaining("Read-only");
    } finally {
      sub.unmount();
    }
  }
}
