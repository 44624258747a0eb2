package io.curvefs.e2e.consistency;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assumptions.assumeThat;

import com.google.errorprone.annotations.FormatMethod;
import io.curvefs.client.pagecache.PageCacheContract;
import io.curvefs.e2e.fixture.Python;
import java.io.IOException;
import java.time.Duration;
import java.util.Locale;
import java.util.UUID;
import java.util.concurrent.locks.LockSupport;

/** Runs the contract on two mounts. Each has a Python process in its root. */
abstract class RealPageCache extends PageCacheContract {
  /** A load copies through a system call, which reports EFAULT in place of SIGBUS. */
  static final String DEFINITIONS =
      """
      import ctypes, fcntl, mmap, os, re
      libc = ctypes.CDLL(None)
      libc.mmap.restype = ctypes.c_void_p
      MAPPED = ctypes.c_size_t(1 << 20)
      O_RDONLY, O_RDWR, O_WRONLY_APPEND = os.O_RDONLY, os.O_RDWR, os.O_WRONLY | os.O_APPEND
      O_RDWR_APPEND = os.O_RDWR | os.O_APPEND
      descriptors, mappings = set(), []

      def runs(data):
          found = re.finditer(b'a+|b+|c+|m+|n+|\\0+|.', data, re.S)
          return ' '.join(f'{chr(run[0][0] or 48)}*{len(run[0])}' for run in found)

      def open_file(name, flags):
          descriptors.add(descriptor := os.open(name, flags))
          return descriptor

      def close_file(descriptor):
          descriptors.remove(descriptor)
          os.close(descriptor)

      def send_all(descriptor):
          with open(libc.memfd_create(b'sent', 0), 'rb') as copy:
              while os.sendfile(copy.fileno(), descriptor, copy.tell(), 1 << 20): pass
              return runs(os.pread(copy.fileno(), 1 << 20, 0))

      def map_file(descriptor):
          protection = 3 if fcntl.fcntl(descriptor, fcntl.F_GETFL) & os.O_RDWR else 1
          mappings.append(libc.mmap(None, MAPPED, protection, mmap.MAP_SHARED, descriptor, ctypes.c_long(0)))
          return len(mappings) - 1

      def at(mapping, offset=0):
          return ctypes.c_void_p(mappings[mapping] + offset)

      def load(mapping, offset, length):
          with open(libc.memfd_create(b'loaded', 0), 'rb') as copy:
              if libc.write(copy.fileno(), at(mapping, offset), ctypes.c_size_t(length)) < length: return 'SIGBUS'
              return runs(os.pread(copy.fileno(), length, 0))

      def unmap(mapping):
          if mappings[mapping]: libc.munmap(at(mapping), MAPPED)
          mappings[mapping] = None

      def close_all():
          for mapping in range(len(mappings)): unmap(mapping)
          for descriptor in list(descriptors): close_file(descriptor)

      def requests(opcode):
          lines = os.getxattr('.', 'curvefs.stats').decode().splitlines()
          return int(float(dict(line.rsplit(maxsplit=1) for line in lines)['curvefs.fuse.operations{operation=%s}' % opcode]))

      def reserve_dirty_pages():
          device = os.stat('.').st_dev
          if os.access(path := f'/sys/class/bdi/{os.major(device)}:{os.minor(device)}/min_ratio', os.W_OK):
              with open(path, 'w') as percent: percent.write('1')
      def reclaimed():
          with open('/proc/vmstat') as lines: return sum(int(line.split()[1]) for line in lines if line.startswith('pgsteal_'))
      """;

  private static final int ATTEMPTS_MAX = 5;

  private final PythonHost here;
  private final PythonHost there;
  private final Node store;
  private String file = "";

  RealPageCache(Python here, Python there, Node store) {
    this.here = new PythonHost(here);
    this.there = new PythonHost(there);
    this.store = store;
  }

  @Override
  protected Host here() {
    return here;
  }

  @Override
  protected Host there() {
    return there;
  }

  @Override
  protected boolean isAtLeast(int minor) {
    String release = "tuple(map(int, re.findall('[0-9]+', os.uname().release)[:2]))";
    return here.call("%s >= (6, %d)", release, minor).equals("True");
  }

  /** Repeats a scenario that fails while the kernel reclaims pages, which may be the file's. */
  @Override
  protected void run(Steps scenario) throws IOException {
    assumeThat(here.number("mmap.PAGESIZE")).isEqualTo(4096);
    // An idle FUSE mount has no share of the dirty limit, so the flusher may take its first pages.
    here.python.run("reserve_dirty_pages()");
    for (int attempt = 1; ; attempt++) {
      file = UUID.randomUUID().toString();
      there.python.run("os.mknod('" + file + "')");
      here.python.run("before = {opcode: requests(opcode) for opcode in ('READ', 'WRITE')}");
      String reclaimed = here.call("reclaimed()");
      try {
        scenario.run();
        return;
      } catch (AssertionError e) {
        pause(Duration.ofSeconds(2)); // /proc/vmstat lags by up to vm.stat_interval
        if (attempt == ATTEMPTS_MAX || here.call("reclaimed()").equals(reclaimed)) {
          throw e;
        }
      } finally {
        here.python.run("close_all()");
        there.python.run("close_all()");
      }
    }
  }

  @Override
  protected void pause(Duration duration) {
    long end = System.nanoTime() + duration.toNanos();
    while (System.nanoTime() < end) {
      LockSupport.parkNanos(end - System.nanoTime());
    }
  }

  @Override
  protected void whileStoreHangs(Steps steps) throws IOException {
    store.signal("STOP");
    try {
      steps.run();
    } finally {
      store.signal("CONT");
    }
  }

  private final class PythonHost implements Host {
    final Python python;

    PythonHost(Python python) {
      this.python = python;
    }

    @FormatMethod
    String call(String format, Object... arguments) {
      return python.ask(String.format(Locale.ROOT, format, arguments));
    }

    @FormatMethod
    int number(String format, Object... arguments) {
      return Integer.parseInt(call(format, arguments));
    }

    @Override
    public int open(Flags flags) {
      return number("open_file('%s', %s)", file, flags);
    }

    @Override
    public int reopen(int descriptor) {
      return number("open_file('/proc/self/fd/%d', O_RDONLY)", descriptor);
    }

    @Override
    public String pread(int descriptor, int offset, int length) {
      return call("runs(os.pread(%d, %d, %d))", descriptor, length, offset);
    }

    @Override
    public String sendfile(int descriptor) {
      return call("send_all(%d)", descriptor);
    }

    @Override
    public void pwrite(int descriptor, int offset, char letter, int length) {
      assertThat(number("os.pwrite(%d, b'%c' * %d, %d)", descriptor, letter, length, offset))
          .isEqualTo(length);
    }

    @Override
    public void ftruncate(int descriptor, int length) {
      python.run("os.ftruncate(" + descriptor + ", " + length + ")");
    }

    @Override
    public void close(int descriptor) {
      python.run("close_file(" + descriptor + ")");
    }

    @Override
    public int mmap(int descriptor) {
      return number("map_file(%d)", descriptor);
    }

    @Override
    public String load(int mapping, int offset, int length) {
      return call("load(%d, %d, %d)", mapping, offset, length);
    }

    @Override
    public void store(int mapping, int offset, char letter, int length) {
      assertThat(call("ctypes.memset(at(%d, %d), ord('%c'), %d)", mapping, offset, letter, length))
          .containsOnlyDigits();
    }

    @Override
    public void msync(int mapping) {
      assertThat(number("libc.msync(at(%d), MAPPED, 4)", mapping)).isZero(); // MS_SYNC
    }

    @Override
    public void munmap(int mapping) {
      python.run("unmap(" + mapping + ")");
    }

    @Override
    public long requests(String opcode) {
      return number("requests('%s') - before['%s']", opcode, opcode);
    }
  }
}
