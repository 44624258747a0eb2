package io.curvefs.simulation.pagecache;

import static io.curvefs.simulation.pagecache.KernelInode.PAGE;
import static java.nio.charset.StandardCharsets.US_ASCII;
import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.client.pagecache.PageCacheContract.Flags;
import io.curvefs.client.vfs.Vfs;
import io.curvefs.id.InodeId;
import io.curvefs.proto.FileType;
import io.curvefs.simulation.DataMount;
import io.curvefs.simulation.ScriptedCluster;
import io.curvefs.simulation.SimulatedMount;
import io.curvefs.simulation.SlowUplink;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;

/**
 * A reply that raises the kernel's length makes it zero the rest of the last page, as soon as a
 * read has filled that page. Linux 6.1 lets appends complete meanwhile, and would zero those.
 */
class AppendedPageTest {
  private static final Duration STEP = Duration.ofMillis(200);
  private static final Duration UPLOAD = Duration.ofSeconds(1);

  private SimulatedKernel kernel;
  private SimulatedKernel otherKernel;
  private InodeId log;
  private Descriptor appender;
  private Descriptor reader;
  private Vfs vfs;
  private Step beforeNextRequest = () -> {};
  private Runnable beforeNextReply = () -> {};
  private Step beforeZeroing = () -> {};
  private Step afterZeroing = () -> {};

  @FunctionalInterface
  private interface Step {
    void run() throws IOException;
  }

  @Test
  void a_stat_after_a_moved_append_zeroes_no_later_append() {
    run(
        () -> {
          appendElsewhere("bb");
          kernel.process.pause(Duration.ofSeconds(2)); // the cached attributes expire
          beforeNextRequest = this::stat; // raises the length after the append has its offset
          appender.pwrite(0, bytes("cc"));

          assertThat(lastPageAfter(this::stat)).isEqualTo("aabbccdd");
        });
  }

  @Test
  void a_stat_after_a_moved_append_through_the_page_cache_zeroes_no_later_append() {
    run(
        () -> {
          appender.close();
          reader.close();
          kernel.process.pause(ScriptedHosts.SETTLING);
          Descriptor cached = kernel.open(log, Flags.O_RDWR_APPEND, false);
          reader = kernel.open(log, Flags.O_RDONLY, false);
          reader.pread(PAGE, 8);
          beforeNextRequest = () -> appendElsewhere("bb"); // after the append has its offset
          cached.pwrite(0, bytes("cc"));
          kernel.process.pause(STEP);
          lastPage();
          beforeZeroing = () -> cached.pwrite(0, bytes("dd"));
          afterZeroing = () -> assertThat(lastPage()).doesNotContain("\0");

          stat();

          assertThat(lastPage()).isEqualTo("aabbcc");
        });
  }

  @Test
  void a_stat_that_overtakes_the_reply_to_an_append_zeroes_no_later_append() {
    run(
        () -> {
          appender.pwrite(0, bytes("bb"));

          String page =
              lastPageAfter(
                  () -> {
                    kernel.requests().write(log, appender, PAGE + 4, bytes("cc"));
                    start(this::stat);
                    kernel.inode(log).onWritten(PAGE + 6);
                  });

          assertThat(page).isEqualTo("aabbccdd");
        });
  }

  @Test
  void a_stat_exposes_no_padding_of_a_slow_read_in_a_reopened_file() {
    run(
        () -> {
          appender.close();
          reader.close();
          appendElsewhere("bb");
          reader = kernel.open(log, Flags.O_RDONLY, false);
          List<byte[]> read = new ArrayList<>();
          beforeNextReply = () -> kernel.process.pause(STEP.multipliedBy(3));
          start(
              () -> {
                reader.pread(PAGE, 1);
                read.add(reader.sendfile(PAGE, 8));
              });
          start(() -> appendElsewhere("cc"));
          start(this::stat);
          kernel.process.pause(UPLOAD);

          assertThat(new String(read.get(0), US_ASCII)).isIn("aabb", "aabbcc");
        });
  }

  /** Reads up to the kernel's length, without a request for attributes. */
  private String lastPage() throws IOException {
    return new String(kernel.inode(log).read(reader.handle, PAGE, PAGE), US_ASCII);
  }

  private void appendElsewhere(String text) throws IOException {
    try (Descriptor other = otherKernel.open(log, Flags.O_WRONLY_APPEND, false)) {
      other.pwrite(0, bytes(text));
    }
  }

  /** Starts with a log of one page and two bytes, none of which is cached. */
  private void run(Step scenario) {
    ScriptedCluster.run(
        1,
        cluster -> {
          log = cluster.create(InodeId.ROOT, "log", FileType.REGULAR);
          SimulatedMount here = cluster.mount(cluster.simulation.driver(), true);
          kernel =
              new SimulatedKernel(
                  here.process(),
                  true,
                  created -> new FuseRequests(created, this::receiveRequest),
                  this::delay);
          vfs = new DataMount(withSlowUploads(here), kernel).vfs();
          SimulatedMount there = cluster.mount(cluster.simulation.driver(), true);
          Vfs otherVfs = new DataMount(there).vfs();
          otherKernel = new SimulatedKernel(there.process(), true, () -> otherVfs);

          appender = kernel.open(log, Flags.O_WRONLY_APPEND, false);
          appender.pwrite(0, bytes("a".repeat(PAGE + 2)));
          appender.fsync();
          reader = kernel.open(log, Flags.O_RDONLY, false);
          scenario.run();
        });
  }

  private static SimulatedMount withSlowUploads(SimulatedMount mount) {
    return new SimulatedMount(
        mount.process(),
        mount.meta(),
        mount.namespace(),
        new SlowUplink(mount.store(), mount.process(), () -> UPLOAD),
        mount.admin(),
        mount.registry(),
        mount.options(),
        mount.traffic());
  }

  private void delay(Delay where) {
    if (where == Delay.REPLY) {
      Runnable step = beforeNextReply;
      beforeNextReply = () -> {};
      step.run();
    } else if (where == Delay.NEW_LENGTH) {
      perform(beforeZeroing);
    } else if (where == Delay.ZEROED_PAGE) {
      perform(afterZeroing);
    }
  }

  private Vfs receiveRequest() {
    Step step = beforeNextRequest;
    beforeNextRequest = () -> {};
    perform(step);
    return vfs;
  }

  private static void perform(Step step) {
    try {
      step.run();
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  /**
   * Runs a step and appends "dd", while a read of the last page waits for an upload. A slow read of
   * the first page keeps the kernel from dropping the last one after it has zeroed it.
   */
  private String lastPageAfter(Step step) throws IOException {
    start(() -> reader.pread(PAGE, 1));
    beforeNextRequest = () -> kernel.process.pause(UPLOAD.multipliedBy(20));
    start(() -> reader.pread(0, 1));
    start(step);
    kernel.process.pause(STEP);
    appender.pwrite(0, bytes("dd"));
    kernel.process.pause(UPLOAD.multipliedBy(10));
    return new String(reader.pread(PAGE, 8), US_ASCII);
  }

  /** Lets a step run in a thread of its own, until it ends or waits for an upload. */
  private void start(Step step) {
    kernel.process.spawn(step::run);
    kernel.process.pause(STEP.dividedBy(2));
  }

  private void stat() throws IOException {
    kernel.fetchAttributes(log, () -> kernel.requests().getattr(log));
  }

  private static byte[] bytes(String text) {
    return text.getBytes(US_ASCII);
  }
}
