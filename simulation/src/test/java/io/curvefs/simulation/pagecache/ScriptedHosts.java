package io.curvefs.simulation.pagecache;

import static io.curvefs.simulation.pagecache.KernelInode.PAGE;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.client.file.FileIo;
import io.curvefs.client.file.FileIoProvider;
import io.curvefs.client.file.ServedData;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.MetaOptions;
import io.curvefs.client.pagecache.PageCacheContract.Flags;
import io.curvefs.id.InodeId;
import io.curvefs.metaserver.session.LeasePeriods;
import io.curvefs.proto.FileType;
import io.curvefs.runtime.simulation.SimulatedProcess;
import io.curvefs.runtime.simulation.Simulation;
import io.curvefs.simulation.DataMount;
import io.curvefs.simulation.JournalDisk;
import io.curvefs.simulation.Scenario;
import io.curvefs.simulation.ScriptedCluster;
import io.curvefs.simulation.SimulatedMount;
import io.curvefs.simulation.volumes.ScriptedVolume;
import io.curvefs.slice.FileSpans;
import java.io.IOException;
import java.time.Duration;
import java.util.Arrays;
import java.util.HashMap;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.atomic.AtomicReference;
import org.jspecify.annotations.Nullable;

/** Hosts with simulated kernels that share one file. The test makes their system calls. */
final class ScriptedHosts {
  static final Duration LEASE = LeasePeriods.DEFAULT.metadata();

  /** Long enough for a new mount to get its leases, and for any notice to arrive. */
  static final Duration SETTLING = Duration.ofSeconds(4);

  enum Storage {
    BUCKET,
    WRITE_BACK,
    VOLUME
  }

  @FunctionalInterface
  interface Script {
    void run(ScriptedHosts hosts) throws Exception;
  }

  record Host(SimulatedMount mount, SimulatedKernel kernel) {
    Descriptor open(InodeId file, Flags flags) throws IOException {
      return kernel.open(file, flags, false);
    }

    int notices() {
      return mount.traffic().notices();
    }

    int requests() {
      return mount.traffic().requests();
    }

    /** Returns how often the kernel has asked the mount for data. */
    long kernelReads() {
      return kernel.requests().answered("READ");
    }
  }

  final ScriptedCluster cluster;
  final InodeId file;
  private final Storage storage;
  private final boolean isOld;
  private final @Nullable ScriptedVolume volume;
  private final Map<SimulatedMount, DataMount> dataMounts = new HashMap<>();
  private int hosts;

  private ScriptedHosts(ScriptedCluster cluster, Storage storage, boolean isOld)
      throws IOException {
    this.cluster = cluster;
    this.storage = storage;
    this.isOld = isOld;
    volume = storage == Storage.VOLUME ? new ScriptedVolume() : null;
    file = cluster.create(InodeId.ROOT, "file", FileType.REGULAR);
  }

  static void run(Script script) {
    run(Storage.BUCKET, false, script);
  }

  static void run(Storage storage, boolean hasOldKernels, Script script) {
    ScriptedCluster.Script test =
        cluster -> script.run(new ScriptedHosts(cluster, storage, hasOldKernels));
    if (storage == Storage.VOLUME) {
      ScriptedCluster.run(ScriptedVolume.storage(), test);
    } else {
      ScriptedCluster.run(1, test);
    }
  }

  static byte[] filled(int value, int length) {
    byte[] bytes = new byte[length];
    Arrays.fill(bytes, (byte) value);
    return bytes;
  }

  static void writeAndSync(Descriptor file, long offset, byte[] bytes) throws IOException {
    file.pwrite(offset, bytes);
    file.fsync();
  }

  Host add() throws Exception {
    return add(SimulatedMount.options(true, Scenario.LIVENESS_BOUND));
  }

  Host add(MetaOptions options) throws Exception {
    return add(options, storage);
  }

  /** Adds a host that has a journal or none, unlike the others. */
  Host add(Storage own) throws Exception {
    return add(SimulatedMount.options(true, Scenario.LIVENESS_BOUND), own);
  }

  private Host add(MetaOptions options, Storage own) throws Exception {
    SimulatedProcess process = cluster.simulation.newProcess("host" + ++hosts);
    SimulatedMount mount = cluster.mount(process, options);
    return new Host(mount, cluster.await(cluster.start(process, () -> attach(mount, own))));
  }

  private SimulatedKernel attach(SimulatedMount mount, Storage own) throws IOException {
    if (volume != null) {
      return volume.attach(mount);
    }
    AtomicReference<DataMount> data = new AtomicReference<>();
    SimulatedKernel kernel = new SimulatedKernel(mount.process(), isOld, () -> data.get().vfs());
    data.set(
        own == Storage.WRITE_BACK
            ? DataMount.withJournal(
                mount,
                kernel,
                null,
                new JournalDisk(cluster.simulation, "disk" + hosts, 1, 8 << 20))
            : new DataMount(mount, kernel));
    dataMounts.put(mount, data.get());
    return kernel;
  }

  /** Kills a host, and lets a new mount upload its journal. */
  void crashAndRecover(Host host) throws Exception {
    JournalDisk disk = dataMounts.get(host.mount).disk();
    host.mount.process().kill();
    SimulatedMount next = cluster.mount(cluster.simulation.newProcess("host" + ++hosts), true);
    cluster.await(cluster.start(next.process(), () -> DataMount.withJournal(next, disk)));
    cluster.until("the journal is empty", disk::isDrained);
  }

  /** Returns the data of the file, which must be open on the host. */
  FileIo dataOf(Host host) {
    return Objects.requireNonNull(dataMounts.get(host.mount).data().find(file));
  }

  /** Returns the attributes of the open file as a stat does that finds none in a cache. */
  @CanIgnoreReturnValue
  Attributes statAtLeader(Host host) throws IOException {
    return dataOf(host).withUncommitted(() -> host.mount.namespace().freshAttributes(file));
  }

  void forgetServedData(Host host) throws IOException {
    long version = host.mount.namespace().lastKnown(file).dataVersion();
    dataMounts.get(host.mount).forgetServedData(file, version);
  }

  /** Gives another file so many ranges that a mount has room for only a few of each further one. */
  void makeBasesScarce(Host host) throws IOException {
    FileIoProvider data =
        volume != null ? volume.dataOf(host.mount) : dataMounts.get(host.mount).data();
    ServedData other =
        data.open(cluster.create(InodeId.ROOT, "of" + hosts, FileType.REGULAR)).served();
    other.start(ServedData.NO_PAGES);
    for (long i = 0; i < 132_000; i++) {
      other.onChangedElsewhere(FileSpans.of(2 * i, 2 * i + 1), Long.MAX_VALUE, true);
    }
  }

  /** Opens the file on a host, and fills so many pages with ones. */
  Descriptor fill(Host writer, int pages) throws IOException {
    Descriptor descriptor = writer.open(file, Flags.O_RDWR);
    writeAndSync(descriptor, 0, filled(1, pages * PAGE));
    return descriptor;
  }

  /** Opens a file on a host, and reads its first page into the kernel's cache. */
  Descriptor openAndRead(Host reader, InodeId inode) throws IOException {
    Descriptor descriptor = reader.open(inode, Flags.O_RDONLY);
    assertThat(descriptor.pread(0, PAGE)).isEqualTo(filled(1, PAGE));
    return descriptor;
  }

  void settle() {
    cluster.pause(SETTLING);
  }

  /** Returns the simulated time that an action takes. */
  Duration timeOf(Simulation.Action action) throws Exception {
    long start = cluster.simulation.nanos();
    action.run();
    return Duration.ofNanos(cluster.simulation.nanos() - start);
  }
}
