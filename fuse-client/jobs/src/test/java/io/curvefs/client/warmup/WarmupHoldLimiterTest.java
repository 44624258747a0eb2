package io.curvefs.client.warmup;

import static io.curvefs.cache.PersistentCacheTier.DISK;
import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.client.caller.JobCaller;
import io.curvefs.client.control.warmup.WarmupJobKind;
import io.curvefs.client.control.warmup.WarmupJobRequest;
import io.curvefs.client.control.warmup.WarmupJobState;
import io.curvefs.client.control.warmup.WarmupJobStatus;
import io.curvefs.client.control.warmup.WarmupShare;
import io.curvefs.client.control.warmup.WarmupTierSelection;
import io.curvefs.id.InodeId;
import java.io.IOException;
import java.util.Set;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import tools.jackson.databind.json.JsonMapper;

/** The cache space that jobs hold, in a cache with room for 16 files of 1 MiB. */
class WarmupHoldLimiterTest extends JobsInMemory {
  private static final WarmupOwner ANN = user(1001);
  private static final WarmupOwner BOB = user(1002);
  private static final long LIMIT_NANOS = WarmupHoldLimiter.HOLD_TIME_MAX.toNanos();

  private WarmupJobs jobs;

  private static WarmupOwner user(int uid) {
    return WarmupOwner.of(new JobCaller(uid, uid, Set.of(), 0, true), false, false);
  }

  @BeforeEach
  void openJobs() throws IOException {
    tiers = FakeTiers.disk(16 * MIB + MIB / 2);
    jobs = open();
  }

  private String[] files(String name, int count, int bytes) {
    InodeId parent = tree.directory(root, name);
    String[] paths = new String[count];
    for (int i = 0; i < count; i++) {
      tree.file(parent, "f" + i, bytes);
      paths[i] = "/" + name + "/f" + i;
    }
    return paths;
  }

  private WarmupJobStatus status(int job) {
    return jobs.find(job).orElseThrow().status();
  }

  /** Starts a job that caches this many files and then waits for a reader. */
  private int stall(WarmupOwner user, String name, int count, int bytes) throws IOException {
    WarmupJobRequest ordered = with(false, false, WarmupShare.ALL, (long) count * bytes);
    int job = begin(jobs, user, ordered, files(name, count + 1, bytes));
    while (status(job).filesCached() < count) {
      assertThat(status(job).state().isEnd()).as(status(job).message()).isFalse();
      pause();
    }
    return job;
  }

  private WarmupJobStatus warm(WarmupOwner user, String name, int count) throws IOException {
    return end(jobs, begin(jobs, user, add(), files(name, count, MIB)));
  }

  @Test
  void a_lone_user_can_fill_the_cache() throws IOException {
    WarmupJobStatus job = warm(BOB, "bob", 16);

    assertThat(job.filesCached()).isEqualTo(16);
    assertThat(job.message()).isEmpty();
  }

  @Test
  void a_user_above_the_share_loses_the_largest_jobs_only_when_the_space_is_needed()
      throws IOException {
    int small = stall(BOB, "small", 3, MIB);
    int medium = stall(BOB, "medium", 4, MIB);
    int large = stall(BOB, "large", 7, MIB);
    assertThat(warm(ANN, "fits", 2).filesCached()).isEqualTo(2);
    assertThat(tiers.held(DISK)).hasSize(14);

    WarmupJobStatus job = warm(ANN, "ann", 8);

    assertThat(job.filesCached()).isEqualTo(8);
    assertThat(tiers.held(DISK)).hasSize(7);
    assertThat(status(large).state()).isEqualTo(WarmupJobState.RUNNING);
    assertThat(status(large).message()).contains("stopped protecting", "more than a share");
    assertThat(status(small).message() + status(medium).message()).doesNotContain("stopped");
  }

  @Test
  void the_share_also_covers_the_number_of_files() throws IOException {
    tiers.blocksMax = 10;
    stall(BOB, "bob", 9, 100);

    assertThat(warm(ANN, "ann", 5).state()).isEqualTo(WarmupJobState.DONE);
  }

  @Test
  void a_refusal_says_that_running_jobs_hold_the_space() throws IOException {
    stall(WarmupOwner.ROOT, "secret", 10, MIB); // above any share, but root may pin
    stall(BOB, "private", 2, MIB);

    WarmupJobStatus refused = warm(ANN, "ann", 6);

    assertThat(refused.state()).isEqualTo(WarmupJobState.REFUSED);
    assertThat(refused.message())
        .startsWith(
            "needs 6.0 MiB, the disk cache can take 4.5 MiB while running warmup jobs protect")
        .doesNotContain("unpin", "secret", "private");
    assertThat(warm(ANN, "huge", 17).message()).contains("larger cache_size");
  }

  @Test
  void a_users_time_runs_out_across_restarted_jobs_and_recovers() throws IOException {
    int first = stall(BOB, "first", 2, MIB);
    passed.addAndGet(LIMIT_NANOS * 2 / 3);
    jobs.cancel(first, 0);
    end(jobs, first);
    int second = stall(BOB, "second", 2, MIB);
    int ann = stall(ANN, "ann", 1, MIB);
    int admin = stall(WarmupOwner.ROOT, "admin", 1, MIB);

    passed.addAndGet(LIMIT_NANOS / 2);
    while (tiers.heldBy(second).blocks() > 0) {
      pause();
    }

    assertThat(status(second).message()).contains("had used eviction protection for 3 hours");
    assertThat(tiers.heldBy(ann).blocks()).isOne();
    assertThat(tiers.heldBy(admin).blocks()).isOne();
    passed.addAndGet(LIMIT_NANOS / 3);
    assertThat(tiers.heldBy(stall(BOB, "later", 2, MIB)).blocks()).isEqualTo(2);
  }

  @Test
  void a_job_that_has_lost_its_holds_finishes_without_new_ones() throws IOException {
    tiers.allowed.drainPermits();
    int job = begin(jobs, BOB, add(), files("bob", 4, MIB));
    while (tiers.waiting.getCount() > 0) {
      pause();
    }
    passed.addAndGet(LIMIT_NANOS);
    while (status(job).message().isEmpty()) {
      pause();
    }

    tiers.allowed.release(3);
    while (status(job).filesCached() < 3) {
      pause();
    }
    assertThat(tiers.held(DISK)).isEmpty();
    tiers.allowed.release();
    assertThat(end(jobs, job).filesCached()).isEqualTo(4);
    assertThat(status(job).message()).contains("curvefs warmup check");
  }

  @Test
  void a_bandwidth_limit_applies_before_a_transfer_and_not_to_cached_blocks() throws IOException {
    warm(BOB, "cached", 2);
    files("cold", 1, MIB);
    WarmupJobRequest slow =
        new WarmupJobRequest(
            WarmupJobKind.ADD,
            "",
            WarmupTierSelection.DISK,
            16,
            1,
            false,
            false,
            WarmupShare.ALL,
            0);

    int job = begin(jobs, BOB, slow, "/cold", "/cached");
    while (status(job).filesCached() < 2) {
      pause();
    }
    jobs.cancel(job, 0);

    assertThat(end(jobs, job).bytesMoved()).isZero();
    assertThat(tiers.blocks(DISK)).hasSize(2);
  }

  @Test
  void the_owner_of_a_job_that_release_0_5_saved_keeps_its_rights() {
    String saved =
        "{\"uid\":7,\"gid\":7,\"groups\":[],\"capabilities\":0,\"acls\":true,\"usesUnreadableFiles\":%s}";

    assertThat(JsonMapper.shared().readValue(saved.formatted(true), WarmupOwner.class).mayPin())
        .isTrue();
    assertThat(JsonMapper.shared().readValue(saved.formatted(false), WarmupOwner.class).mayPin())
        .isFalse();
  }
}
