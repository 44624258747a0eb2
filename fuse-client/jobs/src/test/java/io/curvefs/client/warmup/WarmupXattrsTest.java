package io.curvefs.client.warmup;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.curvefs.cache.PersistentCacheTier;
import io.curvefs.client.job.JobBudget;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.InstantSource;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Warmups by attributes, over a tree and tiers in memory. */
@Timeout(120)
class WarmupXattrsTest {
  @TempDir private Path directory;
  private final FakeTree tree = new FakeTree();
  private final InodeId root = tree.root().id();
  private final FakeTiers tiers =
      FakeTiers.disk(1L << 40).tier(PersistentCacheTier.MEMCACHED, 1L << 40);
  private WarmupJobs jobs;

  @BeforeEach
  void open() throws IOException {
    jobs =
        new WarmupJobs(
            tree,
            ByteString.copyFromUtf8("/mnt"),
            tiers,
            directory,
            32 << 20,
            JobBudget.forHost(4L << 30, 128),
            new SimpleMeterRegistry(),
            InstantSource.system(),
            System::nanoTime);
  }

  @AfterEach
  void close() throws IOException {
    tiers.allowed.release(1000);
    jobs.close();
  }

  private WarmupXattrs attributes(WarmupXattrs.MountFileReader reader) {
    return new WarmupXattrs(jobs, "/mnt", reader);
  }

  private WarmupXattrs attributes() {
    return attributes((file, part) -> {});
  }

  private static ByteString lines(String... lines) {
    return ByteString.copyFromUtf8(String.join("\n", lines));
  }

  private static void await(WarmupXattrs attributes, InodeId inode, String progress)
      throws ErrorCodeException {
    while (!attributes.get(JobsInMemory.ADMIN, inode).toStringUtf8().equals(progress)) {
      LockSupport.parkNanos(TimeUnit.MILLISECONDS.toNanos(1));
      assertThat(Thread.currentThread().isInterrupted()).as("it never comes").isFalse();
    }
  }

  @Test
  void kvclient_is_memcached_alone() throws IOException {
    InodeId file = tree.file(root, "f", 10);
    WarmupXattrs attributes = attributes();
    attributes.set(JobsInMemory.ADMIN, file, lines("add", "single", "/f", "kvclient", "/mnt", "/"));
    await(attributes, file, "finished");
    assertThat(tiers.blocks(PersistentCacheTier.MEMCACHED)).hasSize(1);
    assertThat(tiers.blocks(PersistentCacheTier.DISK)).isEmpty();
  }

  @Test
  void a_job_tells_how_many_files_are_done_and_can_be_cancelled() throws IOException {
    InodeId d = tree.directory(root, "d");
    for (int i = 0; i < 5; i++) {
      tree.file(d, "f" + i, 10);
    }
    tiers.allowed.drainPermits();
    tiers.allowed.release(2);
    WarmupXattrs attributes = attributes();
    attributes.set(JobsInMemory.ADMIN, d, lines("add", "single", "/mnt/d", "disk", "/mnt", "/"));
    await(attributes, d, "2/5");
    assertThat(attributes.list(JobsInMemory.ADMIN).toStringUtf8()).isEqualTo("1 /mnt/d 2/5\n");

    attributes.set(JobsInMemory.ADMIN, d, lines("cancel"));
    tiers.allowed.release(1000); // for those that are under way
    await(attributes, d, "cancelled");
    assertThatThrownBy(() -> attributes.set(JobsInMemory.ADMIN, root, lines("cancel")))
        .as("of another inode")
        .isInstanceOf(ErrorCodeException.class);
  }

  @Test
  void a_list_may_have_a_byte_order_mark_but_no_nul() throws IOException {
    InodeId list = tree.file(root, "list", 1);
    ByteString request = lines("add", "list", "/list");
    ByteString marked = ByteString.copyFrom("/mnt/list\r\n", StandardCharsets.UTF_16);
    WarmupXattrs attributes = attributes((file, part) -> part.take(marked.newInput()));

    attributes.set(JobsInMemory.ADMIN, list, request);

    await(attributes, list, "finished");
    assertThatThrownBy(
            () ->
                attributes((file, part) -> part.take(marked.substring(2).newInput()))
                    .set(JobsInMemory.ADMIN, list, request))
        .isInstanceOf(ErrorCodeException.class)
        .hasMessageContaining("NUL");
  }

  @Test
  void a_list_that_cannot_be_read_leaves_nothing_behind() throws IOException {
    InodeId list = tree.file(root, "list", 1);
    WarmupXattrs attributes =
        attributes(
            (file, part) -> {
              throw new IOException("damaged");
            });
    for (int i = 0; i < 20; i++) {
      assertThatThrownBy(
              () ->
                  attributes.set(
                      JobsInMemory.ADMIN, list, lines("add", "list", "/list", "disk", "/mnt", "/")))
          .hasMessage("damaged");
    }
  }
}
