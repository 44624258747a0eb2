package io.curvefs.simulation;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.curvefs.client.vfs.FileRequests;
import io.curvefs.client.vfs.OpenFlags;
import io.curvefs.client.vfs.OpenMode;
import io.curvefs.client.vfs.Vfs;
import io.curvefs.id.InodeId;
import io.curvefs.proto.SetAttributes;
import io.curvefs.runtime.simulation.SimulatedProcess;
import io.curvefs.runtime.simulation.Simulation;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Hosts that crash or are cut off during a save, and return with their journals after another host
 * has rewritten the file. The newer data must stay, and fsynced data outside it must heal. Late
 * data, whether appended or not, must leave the file alone.
 */
final class RewriteWorkload implements Workload {
  private static final ByteString HOME = ByteString.copyFromUtf8("rewrites");
  private static final int HOSTS = 2;

  private final Scenario scenario;
  private final Simulation simulation;
  private final List<ReturningHost> hosts = new ArrayList<>();
  private InodeId home = InodeId.ROOT;

  /** Not the observer, because gc spares the objects of a failed write while its session lives. */
  private SimulatedMount rewritingMount;

  RewriteWorkload(Scenario scenario) {
    this.scenario = scenario;
    simulation = scenario.simulation();
  }

  private DataMount observer() {
    return scenario.dataMount(scenario.observer());
  }

  @Override
  public void setUp() throws IOException {
    home = scenario.createDirectory(HOME);
    rewritingMount = scenario.mountInDriver();
    for (int i = 0; i < HOSTS; i++) {
      ReturningHost host = new ReturningHost("returning" + i);
      hosts.add(host);
      simulation.driver().spawn(host::leaveAndReturn);
    }
  }

  @Override
  public List<Actor> actors(SimulatedMount mount) {
    return List.of();
  }

  @Override
  public void awaitOwnFaults() throws Exception {
    for (ReturningHost host : hosts) {
      scenario.await(host.name() + " has returned", () -> host.isDone);
    }
  }

  @Override
  public void check() throws Exception {
    for (ReturningHost host : hosts) {
      host.check(observer());
    }
  }

  @Override
  public void cleanUp() throws IOException {
    for (ReturningHost host : hosts) {
      observer().vfs().entries().unlink(home, ByteString.copyFromUtf8(host.name()));
    }
    observer().vfs().entries().removeDirectory(InodeId.ROOT, HOME);
    rewritingMount.meta().close();
  }

  private final class ReturningHost extends Machine {
    private final JournalDisk disk;
    private final byte[] older = content(70_000);
    private final byte[] newer = content(100);
    private final boolean fsyncs = simulation.chance(0.4);
    private final boolean truncates = simulation.chance(0.5);
    private final boolean crashes = simulation.chance(0.6);
    private final boolean isKilled = !crashes && !fsyncs && simulation.chance(0.7);
    private final boolean appends = !fsyncs && (crashes || isKilled) && simulation.chance(0.5);
    private final boolean usesJournal = !isKilled || simulation.chance(0.5);
    private final InodeId file;

    /** The other host's handle. It predates the mark, which would make a new one wait. */
    private final long rewriter;

    private @Nullable SimulatedMount mount;
    private long handle;
    private long lengthBefore;
    private boolean hasLeft;
    private boolean hasSaved;
    private boolean isRewritten;
    private boolean isDone;

    ReturningHost(String name) throws IOException {
      super(scenario.simulation(), name);
      disk = new JournalDisk(simulation, "disk-of-" + name);
      file = observer().create(home, ByteString.copyFromUtf8(name), new byte[0]);
      rewriter =
          scenario.dataMount(rewritingMount).vfs().handles().open(file, OpenMode.WRITE).handle();
    }

    private byte[] content(int lengthMin) {
      return DataMount.content(
          simulation.random().nextLong(), simulation.random().nextInt(lengthMin, 100_000));
    }

    @Override
    protected void boot(SimulatedProcess started) {
      try {
        mount = scenario.mountWithoutActors(started, disk);
      } catch (IOException e) {
        SplitChecker.requireNoWrongGroup(e);
        crash(Duration.ofSeconds(1));
        return;
      }
      try {
        if (hasLeft) {
          check(scenario.dataMount(mount));
        } else {
          save(scenario.dataMount(mount));
        }
      } catch (IOException e) {
        SplitChecker.requireNoWrongGroup(e);
        simulation.trace(() -> "REWRITES failed: " + e);
      }
      hasLeft = true;
    }

    private void save(DataMount data) throws IOException {
      handle = data.vfs().handles().open(file, OpenMode.WRITE).handle();
      data.vfs().handles().setKillDetector(thread -> isKilled && hasLeft);
      data.bypassJournal(file, !usesJournal);
      if (appends) {
        int flags = OpenFlags.WRITE_ONLY | OpenFlags.APPEND;
        FileRequests.Io write = new FileRequests.Io(0, file, handle, 0, flags, false);
        data.vfs().requests().write(write, ByteBuffer.wrap(older));
      } else {
        data.vfs().writes().writeFully(handle, 0, ByteBuffer.wrap(older));
      }
      if (usesJournal) {
        data.makeDurable(file);
      }
      if (fsyncs) {
        data.vfs().writes().flush(handle);
      }
      hasSaved = true;
    }

    void leaveAndReturn() throws Exception {
      simulation.driver().pause(simulation.between(Duration.ofSeconds(1), Duration.ofSeconds(20)));
      start();
      scenario.await(name() + " saves", () -> hasLeft);
      int session = mount.meta().pendingWrites().session();
      if (crashes) {
        stop();
      } else {
        process().suspend();
      }
      // Until then, a commit in flight is concurrent with the rewrite, as without a journal.
      scenario.await(
          "the session of " + name() + " ends",
          () -> scenario.cluster().hasSessionEnded(session, file));
      rewrite();
      if (crashes) {
        start();
      } else {
        process().resume();
        process().spawn(this::close);
        scenario.await(name() + " closes its file", () -> handle == 0);
      }
      scenario.await(disk + " is uploaded", disk::isDrained);
      stop();
      isDone = true;
    }

    private void close() {
      try {
        if (handle != 0) {
          scenario.dataMount(mount).vfs().handles().release(handle);
        }
      } catch (IOException e) {
        SplitChecker.requireNoWrongGroup(e);
        simulation.trace(() -> "REWRITES failed: " + e);
      }
      handle = 0;
    }

    private void rewrite() {
      Vfs vfs = scenario.dataMount(rewritingMount).vfs();
      try {
        try {
          lengthBefore = scenario.observer().namespace().freshAttributes(file).length();
          if (truncates) {
            vfs.attributes().set(SetAttributes.newBuilder().setInode(file.value()).setLength(0));
          }
          vfs.writes().writeFully(rewriter, 0, ByteBuffer.wrap(newer));
          vfs.writes().flushOnClose(rewriter);
          isRewritten = true;
        } finally {
          vfs.handles().release(rewriter);
        }
      } catch (IOException e) {
        SplitChecker.requireNoWrongGroup(e);
        simulation.trace(() -> "REWRITES failed: " + e);
      }
    }

    void check(DataMount reader) throws IOException {
      if (!hasSaved || !isRewritten) {
        return;
      }
      byte[] both = Arrays.copyOf(older, Math.max(older.length, newer.length));
      System.arraycopy(newer, 0, both, 0, newer.length);
      byte[] read = reader.read(file);
      boolean hasBoth = !truncates && (fsyncs || lengthBefore > 0);
      assertThat(Arrays.mismatch(read, hasBoth ? both : newer))
          .as(
              "the first wrong byte after %s returned (fsync %s, truncation %s, crash %s, append %s, journal %s)",
              name(), fsyncs, truncates, crashes, appends, usesJournal)
          .isEqualTo(-1);
      simulation.count("rewrites.checked");
    }
  }
}
