package io.curvefs.client.pagecache;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.time.Duration;
import org.junit.jupiter.api.Test;

/**
 * What programs observe through Linux's page cache on a mount, and which requests they cause. Real
 * kernels and the simulation's model of them run the same scenarios, so that the model can be
 * believed. Pages have 4 KiB. Content is written as runs: {@code "a*10 0*5"} is ten letters and
 * five zero bytes.
 */
public abstract class PageCacheContract {
  /** The result of touching a mapping beyond the last page of the kernel's length. */
  public static final String SIGBUS = "SIGBUS";

  private static final int PAGE = 4096;

  /** Outlasts the attributes in the kernel and in the mount. */
  private static final Duration ATTRIBUTES_EXPIRE = Duration.ofMillis(2100);

  /** The flags of an open. */
  public enum Flags {
    O_RDONLY,
    O_RDWR,
    O_WRONLY_APPEND,
    O_RDWR_APPEND;

    public boolean appends() {
      return this == O_WRONLY_APPEND || this == O_RDWR_APPEND;
    }
  }

  /** System calls on one host, on a file that is empty at the start of each scenario. */
  public interface Host {
    int open(Flags flags) throws IOException;

    /** Opens /proc/self/fd/N for reading. No lookup brings the kernel new attributes. */
    int reopen(int descriptor) throws IOException;

    String pread(int descriptor, int offset, int length) throws IOException;

    /** Returns what sendfile(2) sends from the start of the file to its end. */
    String sendfile(int descriptor) throws IOException;

    void pwrite(int descriptor, int offset, char letter, int length) throws IOException;

    void ftruncate(int descriptor, int length) throws IOException;

    void close(int descriptor) throws IOException;

    /** Maps the first MiB, shared, and writable if the descriptor is. */
    int mmap(int descriptor) throws IOException;

    String load(int mapping, int offset, int length) throws IOException;

    void store(int mapping, int offset, char letter, int length) throws IOException;

    void msync(int mapping) throws IOException;

    void munmap(int mapping) throws IOException;

    /** Returns the number of READ or WRITE requests that the mount has answered in the scenario. */
    long requests(String opcode);
  }

  /** Steps of a scenario. */
  @FunctionalInterface
  public interface Steps {
    void run() throws IOException;
  }

  /** The host whose kernel is tested. */
  protected abstract Host here();

  protected abstract Host there();

  /** Whether notices of other hosts' changes refresh the tested kernel's old pages and lengths. */
  protected boolean getsNotices() {
    return false;
  }

  /** Whether the tested kernel is at least this release of Linux 6. */
  protected abstract boolean isAtLeast(int minor);

  /** Runs a scenario on a new file, and closes what it leaves open. */
  protected abstract void run(Steps scenario) throws IOException;

  protected abstract void pause(Duration duration);

  protected abstract void whileStoreHangs(Steps steps) throws IOException;

  private void writeThere(int offset, char letter, int length) throws IOException {
    int descriptor = there().open(Flags.O_RDWR);
    there().pwrite(descriptor, offset, letter, length);
    there().close(descriptor);
  }

  private String readThere() throws IOException {
    return read(there(), there().open(Flags.O_RDONLY));
  }

  private static String read(Host host, int descriptor) throws IOException {
    return host.pread(descriptor, 0, 1 << 20);
  }

  /** Returns a descriptor of a file that the other host has written, with all pages cached. */
  private int cached(Flags flags, int length) throws IOException {
    writeThere(0, 'a', length);
    int descriptor = here().open(flags);
    assertThat(read(here(), descriptor)).isEqualTo("a*" + length);
    return descriptor;
  }

  @Test
  void an_open_keeps_the_pages_of_an_unchanged_file() throws IOException {
    run(
        () -> {
          here().close(cached(Flags.O_RDONLY, 5000));
          assertThat(here().requests("READ")).isOne();

          assertThat(read(here(), here().open(Flags.O_RDONLY))).isEqualTo("a*5000");
          assertThat(here().requests("READ")).isOne();
        });
  }

  @Test
  void pages_stay_stale_until_an_open_drops_them_for_all_descriptors() throws IOException {
    run(
        () -> {
          int old = cached(Flags.O_RDONLY, 5000);
          writeThere(0, 'b', 5000);
          assertThat(read(here(), old)).isEqualTo(getsNotices() ? "b*5000" : "a*5000");

          here().reopen(old);
          assertThat(read(here(), old)).isEqualTo("b*5000");
        });
  }

  /** Only the failed store of the last byte tells the kernel this length. */
  @Test
  void an_open_raises_the_length_for_page_faults_and_stores_no_byte() throws IOException {
    run(
        () -> {
          int old = cached(Flags.O_RDONLY, 100);
          writeThere(100, 'b', 3 * PAGE);

          int descriptor = here().reopen(old);
          assertThat(here().load(here().mmap(descriptor), 0, 4 * PAGE))
              .isEqualTo("a*100 b*12288 0*3996");
          assertThat(here().sendfile(descriptor)).isEqualTo("a*100 b*12288");
        });
  }

  @Test
  void a_short_read_lowers_the_length() throws IOException {
    run(
        () -> {
          int old = cached(Flags.O_RDONLY, 3 * PAGE);
          there().ftruncate(there().open(Flags.O_RDWR), 100);

          int mapping = here().mmap(here().reopen(old));
          assertThat(here().load(mapping, 0, PAGE)).isEqualTo("a*100 0*3996");
          assertThat(here().load(mapping, PAGE, 1)).isEqualTo(SIGBUS);
          assertThat(here().sendfile(old)).isEqualTo("a*100");
        });
  }

  @Test
  void reads_revalidate_the_length_but_page_faults_and_a_newer_sendfile_do_not()
      throws IOException {
    run(
        () -> {
          int descriptor = cached(Flags.O_RDONLY, 100);
          int mapping = here().mmap(descriptor);
          writeThere(100, 'b', PAGE);
          pause(ATTRIBUTES_EXPIRE);

          assertThat(here().load(mapping, PAGE, 1)).isEqualTo(getsNotices() ? "b*1" : SIGBUS);
          assertThat(here().sendfile(descriptor))
              .isEqualTo(isAtLeast(5) && !getsNotices() ? "a*100" : "a*100 b*4096");
          assertThat(read(here(), descriptor)).isEqualTo("a*100 b*4096");
          assertThat(here().load(mapping, PAGE, 1)).isEqualTo("b*1");
        });
  }

  @Test
  void padding_becomes_data_if_the_length_grows_and_the_page_stays() throws IOException {
    run(
        () -> {
          int descriptor = cached(Flags.O_RDWR, 100);
          writeThere(100, 'b', 100);

          here().pwrite(descriptor, 200, 'c', 100);
          assertThat(here().pread(descriptor, 0, 300))
              .isEqualTo(getsNotices() ? "a*100 b*100 c*100" : "a*100 0*100 c*100");
        });
  }

  @Test
  void a_write_is_split_after_a_part_of_a_page_that_is_not_cached() throws IOException {
    run(
        () -> {
          writeThere(0, 'a', 3 * PAGE);
          int descriptor = here().open(Flags.O_RDWR);

          here().pwrite(descriptor, 4000, 'b', 5000);
          assertThat(here().requests("WRITE")).isEqualTo(2);
          assertThat(here().pread(descriptor, PAGE, PAGE)).isEqualTo("b*4096");
          assertThat(here().requests("READ")).isZero();
          assertThat(read(here(), descriptor)).isEqualTo("a*4000 b*5000 a*3288");

          here().pwrite(descriptor, 4000, 'c', 5000);
          assertThat(here().requests("WRITE")).isEqualTo(3);
        });
  }

  @Test
  void a_truncation_zeros_the_rest_of_its_page_and_discards_later_dirty_pages() throws IOException {
    run(
        () -> {
          int descriptor = cached(Flags.O_RDWR, 2 * PAGE);
          int mapping = here().mmap(descriptor);
          here().store(mapping, PAGE, 'm', 10);

          here().ftruncate(descriptor, 100);
          here().ftruncate(descriptor, 2 * PAGE);
          assertThat(here().load(mapping, 0, 2 * PAGE)).isEqualTo("a*100 0*8092");
          assertThat(here().requests("WRITE")).isZero();
        });
  }

  @Test
  void mapped_writes_stay_in_the_kernel_until_msync_or_close() throws IOException {
    run(
        () -> {
          int descriptor = cached(Flags.O_RDWR, 5000);
          int mapping = here().mmap(descriptor);
          here().store(mapping, 4000, 'm', 2000);
          assertThat(here().requests("WRITE")).isZero();

          here().msync(mapping);
          assertThat(here().requests("WRITE")).isOne();
          assertThat(readThere()).isEqualTo("a*4000 m*1000");

          here().store(mapping, 0, 'n', 10);
          here().close(descriptor);
          assertThat(here().requests("WRITE")).isEqualTo(2);
          assertThat(readThere()).isEqualTo("n*10 a*3990 m*1000");
        });
  }

  @Test
  void dropping_dirty_pages_writes_them_back_one_by_one() throws IOException {
    run(
        () -> {
          int descriptor = cached(Flags.O_RDWR, 4 * PAGE);
          writeThere(3 * PAGE, 'b', PAGE);
          here().store(here().mmap(descriptor), 0, 'm', 3 * PAGE); // last, or a flusher may come

          int reopened = here().reopen(descriptor);
          assertThat(here().requests("WRITE")).isEqualTo(3);
          assertThat(read(here(), reopened)).isEqualTo("m*12288 b*4096");
        });
  }

  @Test
  void munmap_waits_for_its_pages_only_since_linux_6_16() throws IOException {
    run(
        () -> {
          int length = 32 * PAGE; // too much for a small write
          int descriptor = cached(Flags.O_RDWR, length);
          int mapping = here().mmap(descriptor);
          here().close(descriptor);
          here().store(mapping, 0, 'm', length);

          if (isAtLeast(16)) {
            here().munmap(mapping);
            assertThat(here().requests("WRITE")).isOne();
          } else {
            whileStoreHangs(
                () -> {
                  here().munmap(mapping);
                  assertThat(here().requests("WRITE")).isZero();
                });
          }
          assertThat(readThere()).isEqualTo("m*" + length);
        });
  }

  @Test
  void an_append_is_one_request_and_leaves_no_page() throws IOException {
    run(
        () -> {
          writeThere(0, 'a', 100);
          here().pwrite(here().open(Flags.O_WRONLY_APPEND), 0, 'b', 3 * PAGE);
          assertThat(here().requests("WRITE")).isOne();

          assertThat(here().pread(here().open(Flags.O_RDONLY), PAGE, PAGE)).isEqualTo("b*4096");
          assertThat(here().requests("READ")).isOne();
        });
  }

  @Test
  void a_reader_sees_an_append_of_its_own_host_in_place_of_the_padding() throws IOException {
    run(
        () -> {
          int reader = cached(Flags.O_RDONLY, 100);

          here().pwrite(here().open(Flags.O_WRONLY_APPEND), 0, 'b', 5000);
          assertThat(read(here(), reader)).isEqualTo("a*100 b*5000");
        });
  }
}
