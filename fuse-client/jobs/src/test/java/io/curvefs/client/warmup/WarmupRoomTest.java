package io.curvefs.client.warmup;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.cache.PersistentCacheTier;
import io.curvefs.client.control.warmup.WarmupJobKind;
import io.curvefs.client.control.warmup.WarmupJobRequest;
import io.curvefs.client.control.warmup.WarmupJobState;
import io.curvefs.client.control.warmup.WarmupJobStatus;
import io.curvefs.client.control.warmup.WarmupShare;
import io.curvefs.client.control.warmup.WarmupTierSelection;
import io.curvefs.client.control.warmup.WarmupTierUsage;
import io.curvefs.id.InodeId;
import java.io.IOException;
import org.junit.jupiter.api.Test;

/** What jobs need of the room that tiers have. */
class WarmupRoomTest extends JobsInMemory {
  @Test
  void what_does_not_fit_is_refused_and_goes_on_only_when_forced() throws IOException {
    tiers = FakeTiers.disk(8 * MIB);
    tree.file(root, "large", 12 * MIB);
    tree.file(root, "more", 4 * MIB);

    WarmupJobStatus refused = run(add(), "/");
    assertThat(refused.state()).isEqualTo(WarmupJobState.REFUSED);
    assertThat(refused.message()).startsWith("needs 16.0 MiB, the disk cache can take 8.0 MiB");
    assertThat(tiers.askedFor()).isZero();

    WarmupJobStatus forced = run(with(false, true, WarmupShare.ALL, 0), "/");
    assertThat(forced.state()).isEqualTo(WarmupJobState.DONE);
    assertThat(tiers.blocks(PersistentCacheTier.DISK)).hasSize(2);
    assertThat(failed(forced.id())).isNotEmpty();
    assertThat(failed(forced.id()).values()).allMatch(reason -> reason.contains("full"));
    assertThat(tiers.held(PersistentCacheTier.DISK)).as("what the job held").isEmpty();
  }

  @Test
  void more_files_than_the_cache_takes_are_refused_and_empty_ones_need_no_room()
      throws IOException {
    tiers = FakeTiers.disk(8 * MIB);
    tiers.blocksMax = 10;
    for (int i = 0; i < 5000; i++) {
      tree.file(root, "empty" + i, 0);
    }
    for (int i = 0; i < 10; i++) {
      tree.file(root, "f" + i, 100);
    }
    assertThat(run(add(), "/").state()).isEqualTo(WarmupJobState.DONE);
    tree.file(root, "one too many", 100);
    WarmupJobStatus refused = run(add(), "/");
    assertThat(refused.state()).isEqualTo(WarmupJobState.REFUSED);
    assertThat(refused.message()).startsWith("needs 11 files").contains("cache_files");
  }

  @Test
  void a_file_that_is_kept_whole_counts_as_the_disk_counts_it() throws IOException {
    tiers.wholeFiles = true;
    tiers.blocksMax = 10;
    tree.file(root, "large", 16 * MIB);
    assertThat(run(add(), "/").state()).isEqualTo(WarmupJobState.DONE);
    tree.file(root, "more", MIB);
    assertThat(run(add(), "/").state()).isEqualTo(WarmupJobState.DONE);
    tree.file(root, "one too many", MIB);
    WarmupJobStatus refused = run(add(), "/");
    assertThat(refused.state()).isEqualTo(WarmupJobState.REFUSED);
    assertThat(refused.message()).startsWith("needs 12 files in the disk cache, which can take 10");
  }

  @Test
  void a_file_needs_room_once_however_many_names_it_has() throws IOException {
    tiers = FakeTiers.disk(30 * MIB);
    tree.file(root, "other", 10 * MIB);
    InodeId d = tree.directory(root, "d");
    InodeId file = tree.file(d, "f", 8 * MIB);
    tree.hardLink(d, "same", file);
    tree.hardLink(root, "again", file);
    WarmupJobRequest pin = with(true, false, WarmupShare.ALL, 0);
    WarmupJobStatus job = run(pin, "/", "/d/f", "/d/f", "/d");
    assertThat(job.state()).as(job.message()).isEqualTo(WarmupJobState.DONE);
    assertThat(job.filesCached()).as("names").isEqualTo(4 + 2 + 2);

    tree.file(d, "new", 16 * MIB);
    WarmupJobStatus refused = run(add(), "/d"); // of what it needs 8 are pinned, not twice as much
    assertThat(refused.state()).isEqualTo(WarmupJobState.REFUSED);
    assertThat(refused.message()).startsWith("needs 16.0 MiB, the disk cache can take 12.0 MiB");
  }

  @Test
  void what_is_pinned_already_needs_no_room_however_small_its_files_are() throws IOException {
    tiers = FakeTiers.disk(6 * MIB);
    tiers.blockBytesMin = 4096;
    for (int i = 0; i < 1000; i++) {
      tree.file(root, "f" + i, 100);
    }
    WarmupJobRequest pin = with(true, false, WarmupShare.ALL, 0);
    assertThat(run(pin, "/").state()).isEqualTo(WarmupJobState.DONE);
    WarmupJobStatus again = run(pin, "/");
    assertThat(again.state()).as(again.message()).isEqualTo(WarmupJobState.DONE);
  }

  @Test
  void files_that_are_pinned_already_leave_room_for_fewer() throws IOException {
    tiers.blocksMax = 10;
    for (int i = 0; i < 8; i++) {
      tree.file(root, "f" + i, 100);
    }
    WarmupJobRequest pin = with(true, false, WarmupShare.ALL, 0);
    assertThat(run(pin, "/").state()).isEqualTo(WarmupJobState.DONE);
    assertThat(run(pin, "/").state()).isEqualTo(WarmupJobState.DONE);

    InodeId d = tree.directory(root, "d");
    for (int i = 0; i < 3; i++) {
      tree.file(d, "f" + i, 100);
    }
    WarmupJobStatus refused = run(add(), "/d");
    assertThat(refused.state()).isEqualTo(WarmupJobState.REFUSED);
    assertThat(refused.message()).startsWith("needs 3 files in the disk cache, which can take 2");
  }

  @Test
  void a_file_whose_room_is_set_aside_is_cached_although_there_is_none_left() throws IOException {
    InodeId bad = tree.file(root, "a", 10);
    tree.file(root, "b", 8 * MIB);
    tiers.failures.put(bad.value(), Integer.MAX_VALUE);
    tiers.bytesSetAside = PLENTY;
    WarmupJobStatus job =
        run(
            new WarmupJobRequest(
                WarmupJobKind.ADD,
                "",
                WarmupTierSelection.DISK,
                1,
                0,
                false,
                true,
                WarmupShare.ALL,
                0),
            "/");
    assertThat(failed(job.id())).containsOnlyKeys("/a");
  }

  @Test
  void a_disk_keeps_no_file_whole_that_other_hosts_have_a_share_of() throws IOException {
    tree.file(root, "large", 1000L * MIB);
    for (int host = 1; host <= 3; host++) {
      run(with(false, false, new WarmupShare(host, 3), 0), "/");
    }
    assertThat(tiers.keptWhole).isEmpty();
    run(add(), "/");
    assertThat(tiers.keptWhole).hasSize(1);
  }

  @Test
  void hosts_that_share_a_set_compare_all_of_it_with_the_memcached_they_share() throws IOException {
    tiers = new FakeTiers().tier(PersistentCacheTier.MEMCACHED, 30 * MIB);
    for (int i = 0; i < 40; i++) {
      tree.file(root, "f" + i, MIB);
    }
    WarmupShare half = new WarmupShare(1, 2);
    WarmupJobRequest request =
        new WarmupJobRequest(
            WarmupJobKind.ADD, "test", WarmupTierSelection.MEMCACHED, 4, 0, false, false, half, 0);
    WarmupJobStatus refused = run(request, "/");
    assertThat(refused.state()).isEqualTo(WarmupJobState.REFUSED);
    assertThat(refused.message()).startsWith("needs 40.0 MiB");
    assertThat(refused.bytesTotal()).as("its own share").isBetween(10L * MIB, 30L * MIB);
  }

  @Test
  void memcached_pins_nothing() {
    assertThatThrownBy(
            () ->
                new WarmupJobRequest(
                    WarmupJobKind.ADD,
                    "test",
                    WarmupTierSelection.MEMCACHED,
                    4,
                    0,
                    true,
                    false,
                    WarmupShare.ALL,
                    0))
        .hasMessageContaining("--pin");
  }

  @Test
  void what_is_pinned_already_needs_no_room() throws IOException {
    tiers = FakeTiers.disk(17 * MIB);
    tree.file(root, "f", 16 * MIB);

    assertThat(run(with(true, false, WarmupShare.ALL, 0), "/f").state())
        .isEqualTo(WarmupJobState.DONE);
    assertThat(tiers.held(PersistentCacheTier.DISK)).hasSize(4);
    WarmupJobStatus again = run(with(true, false, WarmupShare.ALL, 0), "/f");
    assertThat(again.state()).isEqualTo(WarmupJobState.DONE);
    assertThat(again.bytesMoved()).isZero();

    tree.file(root, "g", 4 * MIB);
    assertThat(run(add(), "/g").state()).isEqualTo(WarmupJobState.REFUSED);
    assertThat(
            run(WarmupJobRequest.of(WarmupJobKind.EVICT, "", WarmupTierSelection.DISK), "/f")
                .tiers())
        .containsExactly(new WarmupTierUsage(PersistentCacheTier.DISK, 1, 16 * MIB, ""));
    assertThat(run(add(), "/g").state()).isEqualTo(WarmupJobState.DONE);
  }

  @Test
  void pins_of_a_removed_file_are_ended_as_the_refusal_says() throws IOException {
    tiers = FakeTiers.disk(17 * MIB);
    tree.file(root, "old", 16 * MIB);
    assertThat(run(with(true, false, WarmupShare.ALL, 0), "/old").state())
        .isEqualTo(WarmupJobState.DONE);
    tree.remove(root, "old");
    tree.file(root, "new", 16 * MIB);
    WarmupJobStatus refused = run(with(true, false, WarmupShare.ALL, 0), "/new");
    assertThat(refused.state()).isEqualTo(WarmupJobState.REFUSED);
    assertThat(refused.message()).contains("curvefs warmup unpin");

    assertThat(opened.get(0).all()).filteredOn(job -> job.status().pins()).hasSize(1);
    WarmupJobStatus unpinned =
        run(WarmupJobRequest.of(WarmupJobKind.UNPIN, "", WarmupTierSelection.DISK));
    assertThat(unpinned.state()).isEqualTo(WarmupJobState.DONE);
    assertThat(unpinned.bytesDone()).isEqualTo(16 * MIB);
    assertThat(opened.get(0).all()).noneMatch(job -> job.status().pins());
    assertThat(run(with(true, false, WarmupShare.ALL, 0), "/new").state())
        .isEqualTo(WarmupJobState.DONE);
    assertThat(tiers.held(PersistentCacheTier.DISK)).hasSize(4);
  }

  @Test
  void what_is_there_unheld_needs_room_beside_what_others_have_pinned() throws IOException {
    tiers = FakeTiers.disk(17 * MIB);
    tree.file(root, "pinned", 8 * MIB);
    tree.file(root, "half", 4 * MIB);
    tree.file(root, "rest", 8 * MIB);
    assertThat(run(with(true, false, WarmupShare.ALL, 0), "/pinned").state())
        .isEqualTo(WarmupJobState.DONE);
    assertThat(run(add(), "/half").state()).isEqualTo(WarmupJobState.DONE);

    WarmupJobStatus refused = run(add(), "/half", "/rest"); // 12 of the 9 that are not pinned
    assertThat(refused.state()).isEqualTo(WarmupJobState.REFUSED);
    assertThat(refused.message()).startsWith("needs 12.0 MiB, the disk cache can take 9.0 MiB");
    assertThat(run(add(), "/pinned", "/rest").state()).isEqualTo(WarmupJobState.DONE);
  }

  @Test
  void a_hole_needs_no_room_whether_its_file_is_listed_or_found() throws IOException {
    InodeId d = tree.directory(root, "d");
    tree.sparse(d, "sparse", 8 * MIB, 10);

    assertThat(run(add(), "/d/sparse").bytesTotal()).isEqualTo(10);
    assertThat(run(add(), "/d").bytesTotal()).isEqualTo(10);
  }
}
