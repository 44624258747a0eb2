package io.curvefs.simulation.pagecache;

import io.curvefs.client.pagecache.PageCacheContract;
import io.curvefs.client.vfs.Vfs;
import io.curvefs.id.InodeId;
import io.curvefs.proto.FileType;
import io.curvefs.simulation.DataMount;
import io.curvefs.simulation.ScriptedCluster;
import io.curvefs.simulation.SimulatedMount;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.StringJoiner;
import java.util.concurrent.atomic.AtomicReference;
import org.junit.jupiter.api.Nested;

/** The model passes the contract that {@code OldKernelTest} runs on real kernels. */
class SimulatedKernelTest {
  @Nested
  class OldKernel extends Model {
    @Override
    protected boolean isAtLeast(int minor) {
      return false;
    }
  }

  @Nested
  class NewKernel extends Model {
    @Override
    protected boolean isAtLeast(int minor) {
      return true;
    }
  }

  abstract static class Model extends PageCacheContract {
    private ScriptedCluster cluster;
    private Host here;
    private Host there;

    @Override
    protected Host here() {
      return here;
    }

    @Override
    protected Host there() {
      return there;
    }

    @Override
    protected void run(Steps scenario) {
      ScriptedCluster.run(
          1,
          started -> {
            cluster = started;
            InodeId file = cluster.create(InodeId.ROOT, "file", FileType.REGULAR);
            here = mount(file, !isAtLeast(16));
            there = mount(file, isAtLeast(16));
            scenario.run();
          });
    }

    private Host mount(InodeId file, boolean isOld) throws Exception {
      // Without leases, no notice hides what the kernel does with old pages.
      SimulatedMount mount = cluster.mount(cluster.simulation.driver(), false);
      AtomicReference<Vfs> vfs = new AtomicReference<>();
      SimulatedKernel kernel = new SimulatedKernel(mount.process(), isOld, vfs::get);
      vfs.set(new DataMount(mount, kernel).vfs());
      return new ModelHost(kernel, file);
    }

    @Override
    protected void pause(Duration duration) {
      cluster.simulation.driver().pause(duration);
    }

    /** No other task runs unless the steps wait, and then they would see a reply. */
    @Override
    protected void whileStoreHangs(Steps steps) throws IOException {
      steps.run();
    }
  }

  private static final class ModelHost implements PageCacheContract.Host {
    private final SimulatedKernel kernel;
    private final InodeId file;
    private final List<Descriptor> descriptors = new ArrayList<>();
    private final List<Descriptor.Mapping> mappings = new ArrayList<>();

    ModelHost(SimulatedKernel kernel, InodeId file) {
      this.kernel = kernel;
      this.file = file;
    }

    private static <T> int add(List<T> table, T entry) {
      table.add(entry);
      return table.size() - 1;
    }

    private static byte[] repeat(char letter, int length) {
      byte[] bytes = new byte[length];
      Arrays.fill(bytes, (byte) letter);
      return bytes;
    }

    private static String runs(byte[] bytes) {
      StringJoiner runs = new StringJoiner(" ");
      int start = 0;
      for (int end = 1; end <= bytes.length; end++) {
        if (end == bytes.length || bytes[end] != bytes[start]) {
          runs.add((bytes[start] == 0 ? '0' : (char) bytes[start]) + "*" + (end - start));
          start = end;
        }
      }
      return runs.toString();
    }

    @Override
    public int open(PageCacheContract.Flags flags) throws IOException {
      return add(descriptors, kernel.open(file, flags, false));
    }

    @Override
    public int reopen(int descriptor) throws IOException {
      return add(descriptors, kernel.open(file, PageCacheContract.Flags.O_RDONLY, true));
    }

    @Override
    public String pread(int descriptor, int offset, int length) throws IOException {
      return runs(descriptors.get(descriptor).pread(offset, length));
    }

    @Override
    public String sendfile(int descriptor) throws IOException {
      return runs(descriptors.get(descriptor).sendfile(0, 1 << 20));
    }

    @Override
    public void pwrite(int descriptor, int offset, char letter, int length) throws IOException {
      descriptors.get(descriptor).pwrite(offset, repeat(letter, length));
    }

    @Override
    public void ftruncate(int descriptor, int length) throws IOException {
      descriptors.get(descriptor).ftruncate(length);
    }

    @Override
    public void close(int descriptor) throws IOException {
      descriptors.get(descriptor).close();
    }

    @Override
    public int mmap(int descriptor) throws IOException {
      return add(mappings, descriptors.get(descriptor).mmap());
    }

    @Override
    public String load(int mapping, int offset, int length) throws IOException {
      byte[] loaded = mappings.get(mapping).load(offset, length);
      return loaded.length < length ? PageCacheContract.SIGBUS : runs(loaded);
    }

    @Override
    public void store(int mapping, int offset, char letter, int length) throws IOException {
      mappings.get(mapping).store(offset, repeat(letter, length));
    }

    @Override
    public void msync(int mapping) throws IOException {
      mappings.get(mapping).msync();
    }

    @Override
    public void munmap(int mapping) {
      mappings.get(mapping).close();
    }

    @Override
    public long requests(String opcode) {
      return kernel.requests().answered(opcode);
    }
  }
}
