package io.curvefs.client.vfs;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.MetaOptions;
import io.curvefs.id.InodeId;
import io.curvefs.objectstore.fault.FaultyObjectStore.Operation;
import io.curvefs.proto.Timestamp;
import io.curvefs.testing.TestSeed;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Random;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import org.junit.jupiter.api.RepeatedTest;
import org.junit.jupiter.api.RepetitionInfo;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** What programs and other mounts see of files in the journal, and what holds writers up. */
class WritebackVfsTest extends WritebackFixture {
  @Test
  void close_returns_while_the_object_store_is_gone_and_others_see_the_new_length()
      throws Exception {
    byte[] before = random(1, 100_000);
    InodeId old = write("old", before);
    awaitUploaded();
    assertThat(read(other, old)).isEqualTo(before);

    shut();
    byte[] after = random(2, 9_000_000);
    byte[] fresh = random(3, 70_000);
    overwrite(old, 0, after);
    InodeId added = write("new", fresh);
    assertThat(read(mount, old)).isEqualTo(after);
    assertThat(read(mount, added)).isEqualTo(fresh);
    assertThat(mount.vfs.attributes().get(added).length()).isEqualTo(70_000);
    mount.dropCaches();
    assertThat(read(mount, old)).as("from the journal").isEqualTo(after);
    assertThat(read(mount, added)).as("from the journal").isEqualTo(fresh);
    assertThat(lengthElsewhere(old)).isEqualTo(9_000_000);
    assertThat(lengthElsewhere(added)).isEqualTo(70_000);
    assertThat(staged().files()).isEqualTo(2);
    assertThat(staged().bytes()).isEqualTo(9_070_000);
    awaitThat("a failed upload", () -> staged().failures() > 0);
    assertThat(staged().failure()).isNotNull();

    Attributes shown = mount.vfs.attributes().get(added);
    awaitUploaded();
    assertThat(read(other, old)).isEqualTo(after);
    assertThat(read(other, added)).isEqualTo(fresh);
    assertThat(staged().blocks()).isZero();
    Attributes committed = mount.vfs.attributes().get(added);
    assertThat(committed.ctimeSeconds()).isEqualTo(shown.ctimeSeconds());
    assertThat(committed.ctimeNanos())
        .as("to programs nothing changes")
        .isEqualTo(shown.ctimeNanos());
    assertThat(committed.mtimeNanos()).isEqualTo(shown.mtimeNanos());
    assertThat(staged().failure()).isNull();
    mount.dropCaches();
    assertThat(read(mount, old)).isEqualTo(after);
  }

  /** They can take a quarter of a block's size, and the journal is far larger than the heap. */
  @Test
  void processes_that_close_a_new_file_together_bring_its_attributes_once() throws Exception {
    for (int round = 0; round < 20; round++) {
      OpenResult opened =
          mount.vfs.handles().createOpen(CALLER, mount.vfs.root(), name("f" + round), 0600);
      InodeId file = mount.vfs.handles().inodeOf(opened.handle());
      mount.vfs.writes().write(opened.handle(), 0, ByteBuffer.wrap(random(round, 1000)));
      mount.vfs.attributes().set(set(file).setMode(0644));
      List<FutureTask<Void>> closes = new ArrayList<>();
      for (int process = 0; process < 4; process++) {
        closes.add(
            new FutureTask<>(
                () -> {
                  mount.vfs.writes().flushOnClose(opened.handle());
                  return null;
                }));
      }
      closes.forEach(close -> new Thread(close).start());
      for (FutureTask<Void> close : closes) {
        close.get(30, TimeUnit.SECONDS);
      }
      mount.vfs.handles().release(opened.handle());
      assertThat(other.namespace.freshAttributes(file).mode()).isEqualTo(0644);
    }
    assertThat(mount.requests("SET_ATTRIBUTES")).isLessThanOrEqualTo(20);
  }

  @Test
  void a_file_that_was_removed_meanwhile_takes_nothing_and_leaves_no_object() throws Exception {
    shut();
    InodeId file = write("file", random(1, 5_000_000));
    mount.meta.opens().reportNow(); // that it is closed
    other.vfs.entries().unlink(other.vfs.root(), name("file"));
    awaitUploaded();
    assertThat(staged().files()).isZero();
    String prefix = mount.meta.fileSystem().getUuid() + "/data/";
    awaitThat(
        "the end of its objects", () -> mount.objects.list(prefix, null, 10).objects().isEmpty());
    assertThatThrownBy(() -> mount.vfs.handles().open(file, OpenMode.READ))
        .isInstanceOf(IOException.class);
  }

  @Test
  void a_file_emptied_here_forgets_what_was_staged_also_when_the_object_store_is_gone()
      throws Exception {
    shut();
    InodeId file = write("file", random(1, 5_000_000));
    mount.vfs.attributes().set(set(file).setLength(0));
    assertThat(mount.vfs.attributes().get(file).length()).isZero();
    byte[] news = random(2, 100);
    overwrite(file, 0, news);
    assertThat(read(mount, file)).isEqualTo(news);
    crash(true);
    assertThat(read(mount, file)).isEqualTo(news);
    awaitUploaded();
    assertThat(read(other, file)).isEqualTo(news);
  }

  @Test
  void a_file_cut_here_is_uploaded_first_and_then_cut() throws Exception {
    byte[] content = random(1, 5_000_000);
    objects.hold(Operation.PUT);
    InodeId file = write("file", content);
    Thread release = new Thread(objects::heal);
    release.start();
    mount.vfs.attributes().set(set(file).setLength(1000));
    release.join();
    assertThat(read(mount, file)).isEqualTo(Arrays.copyOf(content, 1000));
    assertThat(read(other, file)).isEqualTo(Arrays.copyOf(content, 1000));
    assertThat(staged().blocks()).isZero();
  }

  @Test
  void a_time_set_by_hand_outlives_the_late_commit_and_a_crash() throws Exception {
    shut();
    InodeId file = write("file", random(1, 1000));
    InodeId lost = write("lost", random(1, 1000));
    mount.vfs.attributes().set(set(file).setMtime(Timestamp.newBuilder().setSeconds(1_000_000)));
    mount.vfs.attributes().set(set(lost).setMtime(Timestamp.newBuilder().setSeconds(2_000_000)));
    assertThat(mount.vfs.attributes().get(file).mtimeSeconds()).isEqualTo(1_000_000);
    assertThat(mount.vfs.attributes().get(file).length()).isEqualTo(1000);
    crash(false);
    awaitUploaded();
    other.dropCaches();
    assertThat(other.vfs.attributes().get(file).mtimeSeconds()).isEqualTo(1_000_000);
    assertThat(other.vfs.attributes().get(lost).mtimeSeconds()).isEqualTo(2_000_000);
    assertThat(read(other, file)).hasSize(1000);
  }

  @Test
  void attributes_set_while_a_file_is_written_are_safe_when_its_close_returns() throws Exception {
    shut();
    OpenResult opened =
        mount
            .vfs
            .handles()
            .createOpen(new CallerIdentity(0, 0), mount.vfs.root(), name("file"), 0600);
    InodeId file = mount.vfs.handles().inodeOf(opened.handle());
    mount.vfs.writes().write(opened.handle(), 0, ByteBuffer.wrap(random(1, 1000)));
    mount.vfs.attributes().set(set(file).setMtime(Timestamp.newBuilder().setSeconds(1_000_000)));
    mount.vfs.attributes().set(set(file).setUid(7));
    mount.vfs.attributes().set(set(file).setMode(0444));
    assertThat(mount.vfs.attributes().get(file).mode()).isEqualTo(0444);
    mount.vfs.writes().flushOnClose(opened.handle());
    mount.vfs.handles().release(opened.handle());
    assertThat(mount.requests("SET_ATTRIBUTES")).isEqualTo(1);
    crash(false);
    awaitUploaded();
    Attributes after = other.namespace.freshAttributes(file);
    assertThat(after.mode()).isEqualTo(0444);
    assertThat(after.uid()).isEqualTo(7);
    assertThat(after.mtimeSeconds()).isEqualTo(1_000_000);
    assertThat(after.length()).isEqualTo(1000);
  }

  @Test
  @Tag("extended")
  void what_is_written_to_files_while_they_are_renamed_is_uploaded_too() throws Exception {
    byte[] more = random(1, 1000);
    for (int i = 0; i < 100; i++) {
      String before = "before" + i;
      InodeId file = write(before, random(i, 1000));
      FutureTask<Void> writing =
          new FutureTask<>(
              () -> {
                overwrite(file, 1000, more);
                return null;
              });
      new Thread(writing).start();
      mount
          .vfs
          .entries()
          .rename(mount.vfs.root(), name(before), mount.vfs.root(), name("after" + i));
      writing.get(LONG.toSeconds(), TimeUnit.SECONDS);
    }
    awaitUploaded();
  }

  @Test
  @Tag("extended")
  void writers_are_held_up_for_a_moment_when_uploads_lag_behind_the_deadline() throws Exception {
    mount.close();
    mount = mounted(true, MetaOptions.DEFAULTS, Duration.ZERO);
    InodeId file = write("file", random(1, 1000));
    overwrite(file, 0, random(2, 1000));
    assertThat(staged().throttled()).isPositive();
    assertThat(read(mount, file)).isEqualTo(random(2, 1000));
    awaitUploaded();
  }

  @Test
  void writers_of_whole_blocks_are_held_up_too() throws Exception {
    mount.close();
    mount = mounted(true, MetaOptions.DEFAULTS, Duration.ZERO);
    write("file", random(1, 8 << 20));
    assertThat(staged().throttled()).isPositive();
    awaitUploaded();
  }

  @Test
  @Tag("extended")
  void a_full_journal_lets_writes_through_to_the_object_store() throws Exception {
    // 64 MiB of journal, of which 24 MiB, 8 files, are being uploaded at once: one more goes
    // through.
    objects.hold(Operation.PUT);
    InodeId[] files = new InodeId[32];
    Thread release =
        new Thread(
            () -> {
              while (objects.held(Operation.PUT) <= 8) {
                LockSupport.parkNanos(1_000_000);
              }
              objects.heal();
            });
    release.start();
    for (int i = 0; i < files.length; i++) {
      files[i] = write("f" + i, random(i, 3 << 20));
    }
    release.join();
    awaitUploaded();
    for (int i = 0; i < files.length; i++) {
      assertThat(read(other, files[i])).as("file %s", i).isEqualTo(random(i, 3 << 20));
    }
  }

  @Test
  void a_journal_that_cannot_be_written_lets_writes_through() throws Exception {
    segments.fail(true);
    byte[] content = random(1, 6_000_000);
    InodeId file = write("file", content);
    assertThat(segments.list()).as("segments that were made").isEmpty();
    assertThat(read(other, file)).isEqualTo(content);
    segments.fail(false);
  }

  @Test
  @Tag("extended")
  void a_journal_whose_disk_hangs_lets_writes_through() throws Exception {
    segments.hang(true);
    byte[] content = random(1, 1_000_000);
    FutureTask<InodeId> caught = new FutureTask<>(() -> write("caught", content));
    new Thread(caught).start();
    segments.awaitHeld();
    byte[] more = random(2, 23 << 20);
    for (String file : List.of("first", "second")) { // more than the write buffer holds
      assertThat(read(other, write(file, more))).as(file).isEqualTo(more);
    }
    segments.hang(false);
    assertThat(read(mount, caught.get())).isEqualTo(content);
  }

  /**
   * Also waits until the last refused upload is reported, because that would fail a truncate. One
   * thread starts all uploads and reports those refusals, so a later upload proves that it has.
   */
  private void endOutage(String marker) throws Exception {
    objects.heal();
    InodeId later = write(marker, new byte[1]);
    awaitThat("a later upload", () -> read(other, later).length == 1);
  }

  @RepeatedTest(2)
  @Tag("extended")
  void a_file_is_what_was_written_to_it_over_outages_and_crashes(RepetitionInfo repetition)
      throws Exception {
    long seed = 10 * TestSeed.get() + repetition.getCurrentRepetition();
    System.out.println("seed " + seed);
    Random random = new Random(seed);
    byte[] expected = new byte[12 << 20];
    int length = 0;
    InodeId file = write("file", new byte[0]);
    boolean shut = false;
    for (int step = 0; step < 120; step++) {
      String where = "seed " + seed + ", step " + step;
      switch (random.nextInt(10)) {
        case 0 -> {
          shut = !shut;
          if (shut) {
            shut();
          } else {
            endOutage("marker-" + step);
          }
        }
        case 1 -> crash(shut);
        case 2 -> {
          mount.vfs.attributes().set(set(file).setLength(0));
          Arrays.fill(expected, (byte) 0);
          length = 0;
        }
        case 3 -> {
          if (!shut) {
            int cut = random.nextInt(length + 1);
            mount.vfs.attributes().set(set(file).setLength(cut));
            Arrays.fill(expected, cut, expected.length, (byte) 0);
            length = cut;
          }
        }
        case 4 -> mount.dropCaches();
        case 5, 6 -> {
          byte[] found = read(mount, file);
          assertThat(found).as(where).hasSize(length);
          int wrong = Arrays.mismatch(found, 0, length, expected, 0, length);
          assertThat(wrong).as("first wrong byte, %s", where).isEqualTo(-1);
        }
        default -> {
          byte[] bytes = random(random.nextLong(), 1 + random.nextInt(300_000));
          int at = random.nextInt(expected.length - bytes.length);
          overwrite(file, at, bytes);
          System.arraycopy(bytes, 0, expected, at, bytes.length);
          length = Math.max(length, at + bytes.length);
        }
      }
    }
    awaitUploaded();
    mount.dropCaches();
    byte[] wanted = Arrays.copyOf(expected, length);
    assertThat(Arrays.equals(read(mount, file), wanted)).as("here, seed %s", seed).isTrue();
    assertThat(Arrays.equals(read(other, file), wanted)).as("elsewhere, seed %s", seed).isTrue();
  }
}
