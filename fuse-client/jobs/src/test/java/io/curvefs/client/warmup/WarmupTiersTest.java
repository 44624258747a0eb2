package io.curvefs.client.warmup;

import static io.curvefs.cache.PersistentCacheTier.DISK;
import static io.curvefs.cache.PersistentCacheTier.MEMCACHED;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.curvefs.client.control.warmup.WarmupJobState;
import io.curvefs.client.control.warmup.WarmupJobStatus;
import io.curvefs.client.control.warmup.WarmupShare;
import io.curvefs.client.control.warmup.WarmupTierUsage;
import io.curvefs.id.InodeId;
import java.io.IOException;
import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** A job that ends without a failure or a warning has filled every tier. */
class WarmupTiersTest extends JobsInMemory {
  private static final int FILES = 20;

  @BeforeEach
  void createFiles() {
    tree.file(root, "empty", 0);
    for (int i = 0; i < FILES; i++) {
      tree.file(root, "f" + i, MIB);
    }
  }

  private WarmupJobStatus succeed() throws IOException {
    WarmupJobStatus job = run(with(false, false, WarmupShare.ALL, 0).withDefaultTiers(), "/");
    assertThat(job.state()).isEqualTo(WarmupJobState.DONE);
    assertThat(job.filesFailed()).isZero();
    return job;
  }

  private void assertBothTiersFilled(WarmupJobStatus job) {
    assertThat(job.message()).isEmpty();
    assertThat(tiers.blocks(MEMCACHED)).hasSize(FILES).isEqualTo(tiers.blocks(DISK));
    assertThat(job.tiers())
        .containsExactly(
            new WarmupTierUsage(DISK, FILES + 1, FILES * MIB, ""),
            new WarmupTierUsage(MEMCACHED, FILES + 1, FILES * MIB, ""));
  }

  @Test
  void memcached_is_filled_if_the_mount_has_it_and_no_tier_is_named() throws IOException {
    assertThat(succeed().tiers())
        .containsExactly(new WarmupTierUsage(DISK, FILES + 1, FILES * MIB, ""));
    tiers.tier(MEMCACHED, PLENTY);
    assertThat(run(add(), "/").bytesMoved()).isZero();

    assertBothTiersFilled(succeed());
  }

  @Test
  void an_attribute_that_names_no_tier_fills_both() throws IOException {
    tiers.tier(MEMCACHED, PLENTY);
    WarmupJobs jobs = open();

    new WarmupXattrs(jobs, "/mnt", (file, part) -> {})
        .set(ADMIN, root, ByteString.copyFromUtf8("add\nsingle\n/"));

    assertBothTiersFilled(end(jobs, 1));
  }

  @ParameterizedTest
  @CsvSource({"0, none of the memcached servers responds", "5, can take 5.0 MiB"})
  void a_memcached_that_is_down_or_too_small_only_warns(long mebibytes, String cause)
      throws IOException {
    tiers.tier(MEMCACHED, mebibytes * MIB);

    assertThat(succeed().message())
        .startsWith("warning: memcached lacks 20 of")
        .contains(cause)
        .doesNotContain("--force");
    assertThat(tiers.blocks(DISK)).hasSize(FILES);
    assertThat(tiers.blocks(MEMCACHED)).isEmpty();
  }

  @Test
  void a_brief_failure_of_memcached_is_repaired() throws IOException {
    tiers.tier(MEMCACHED, PLENTY).memcachedRejections = 1;

    assertBothTiersFilled(succeed());
  }

  @Test
  void a_failing_memcached_is_tried_once_by_each_thread_in_each_of_two_passes() throws IOException {
    tiers.tier(MEMCACHED, PLENTY).memcachedRejections = 100;

    assertThat(succeed().message()).contains("memcached lacks 20 of", "out of memory");
    assertThat(100 - tiers.memcachedRejections).isBetween(2, 2 * 4);
  }

  @Test
  void only_a_job_that_fills_memcached_says_which_hosts_that_does_not_serve() throws IOException {
    tree.memcachedNote = "note: not for all";
    assertThat(succeed().message()).isEmpty();

    tiers.tier(MEMCACHED, PLENTY);
    assertThat(run(add(), "/").message()).as("for the disk").isEmpty();
    assertThat(succeed().message()).isEqualTo("note: not for all");
  }

  @Test
  void a_server_whose_share_went_to_others_is_named() throws IOException {
    tiers.tier(MEMCACHED, PLENTY).memcachedDown = List.of("gpu7:11211");

    assertThat(succeed().message()).startsWith("warning: memcached server gpu7:11211");
  }

  @Test
  void a_file_that_the_disk_loses_during_the_job_causes_a_warning() throws IOException {
    tiers.evictions.put(tree.file(root, "lost", 10).value(), 1);

    assertThat(succeed().message()).startsWith("warning: the disk cache lacks 1 of");
  }

  @ParameterizedTest
  @ValueSource(strings = {"/run", "/run/checkpoint"})
  void a_host_warms_its_share_of_a_file_that_is_not_uploaded_yet(String path) throws IOException {
    long length = 1024L * MIB;
    InodeId file = tree.pendingFile(tree.directory(root, "run"), "checkpoint", length);
    WarmupShare withoutFirstChunk = new WarmupShare(new WarmupShare(1, 2).has(file, 0) ? 2 : 1, 2);

    WarmupJobStatus job = run(with(false, false, withoutFirstChunk, 0), path);

    assertThat(job.bytesMoved()).isPositive().isEqualTo(withoutFirstChunk.bytesOf(file, length));
  }
}
