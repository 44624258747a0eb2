package io.curvefs.simulation;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.client.file.WriteBackBacklogStats;
import io.curvefs.client.vfs.OpenMode;
import io.curvefs.client.vfs.Vfs;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.SetAttributes;
import io.curvefs.runtime.simulation.SimulatedProcess;
import io.curvefs.simulation.JournalDisk.Fault;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.concurrent.Callable;
import org.assertj.core.api.ThrowableAssert.ThrowingCallable;
import org.junit.jupiter.api.Test;

/** A host loses the first of the two drives with its write-back journals. */
class DriveLossTest {
  private static final byte[] OLD = DataMount.content(1, 70_000);
  private static final byte[] NEW = DataMount.content(2, 69_000);
  private static final Duration SETTLED = Duration.ofSeconds(45);

  private static final class Host {
    final ScriptedCluster test;
    final JournalDisk disk;
    final DataMount other;
    SimulatedProcess process;
    DataMount data;
    int files;

    Host(ScriptedCluster test) throws Exception {
      this.test = test;
      disk = new JournalDisk(test.simulation, "disk", 2, 2 << 20);
      other = new DataMount(test.observer);
      mount();
      setStoreDown(true);
    }

    void mount() throws Exception {
      process = test.simulation.newProcess("host", 0);
      SimulatedMount mount = test.mount(process, true);
      data = run(() -> DataMount.withJournal(mount, disk));
    }

    void restart() throws Exception {
      process.kill();
      mount();
    }

    <T> T run(Callable<T> call) throws Exception {
      return test.await(test.start(process, call));
    }

    void setStoreDown(boolean isDown) {
      test.cluster.bucket().setFaults(new SimulatedBucket.Faults(isDown ? 1 : 0, 0, 0, 0));
    }

    /** Creates an empty file whose small writes go to a drive while it works. */
    InodeId fileOn(int drive) throws Exception {
      InodeId file;
      do {
        file =
            run(() -> data.create(InodeId.ROOT, ScriptedCluster.name("f" + files++), new byte[0]));
      } while (file.value() % 2 != drive);
      return file;
    }

    InodeId save(InodeId file, byte[] content) throws Exception {
      return run(() -> replace(data, file, content));
    }

    /** Journals data without a mark, and returns the open handle. */
    long beginSave(InodeId file) throws Exception {
      return run(
          () -> {
            long handle = data.vfs().handles().open(file, OpenMode.WRITE).handle();
            data.vfs().writes().writeFully(handle, 0, ByteBuffer.wrap(OLD));
            data.makeDurable(file);
            return handle;
          });
    }

    void loseFirstDrive() {
      disk.setFault(0, Fault.DEAD);
      test.pause(SETTLED); // an upload that has read its block fails first
      setStoreDown(false);
      test.pause(SETTLED);
    }

    void recover() {
      disk.setFault(Fault.NONE);
      setStoreDown(false);
      test.pause(SETTLED);
      assertThat(disk.isDrained()).isTrue();
    }

    void assertContent(InodeId file, byte[] content) throws Exception {
      assertThat(other.read(file)).isEqualTo(content);
      assertThat(run(() -> data.read(file))).isEqualTo(content);
    }

    void assertLost(InodeId file) throws Exception {
      assertHostIsDown(() -> other.read(file));
      assertFailsAsLost(() -> data.read(file));
    }

    void assertFailsAsLost(ThrowingCallable call) throws Exception {
      run(
          () -> {
            assertHostIsDown(call);
            return true;
          });
    }
  }

  private static InodeId replace(DataMount mount, InodeId file, byte[] content) throws IOException {
    mount.vfs().attributes().set(SetAttributes.newBuilder().setInode(file.value()).setLength(0));
    mount.overwrite(file, 0, content);
    return file;
  }

  private static void assertHostIsDown(ThrowingCallable call) {
    assertThatThrownBy(call)
        .isInstanceOfSatisfying(
            ErrorCodeException.class,
            e -> assertThat(e.errorCode()).isEqualTo(ErrorCode.EHOSTDOWN));
  }

  @Test
  void a_drive_that_dies_loses_only_its_files_and_they_heal_if_it_returns() {
    ScriptedCluster.run(
        1,
        test -> {
          Host host = new Host(test);
          InodeId lost = host.save(host.fileOn(0), OLD);
          InodeId rewritten = host.save(host.fileOn(0), OLD);
          InodeId kept = host.save(host.fileOn(1), OLD);

          host.loseFirstDrive();

          host.assertContent(kept, OLD);
          host.assertLost(lost);
          host.assertContent(host.save(rewritten, NEW), NEW);
          assertThat(host.run(() -> host.data.vfs().trees().drainAll())).isEmpty();
          WriteBackBacklogStats backlog = host.data.backlog();
          assertThat(backlog.blocks()).isZero();
          assertThat(backlog.damaged()).singleElement().asString().contains("has failed");

          host.setStoreDown(true);
          InodeId later = host.save(host.fileOn(0), NEW);
          host.recover();
          host.assertContent(later, NEW);
          host.assertContent(lost, OLD);
          host.assertContent(rewritten, NEW);
        });
  }

  @Test
  void an_open_file_fails_at_its_close_and_never_overwrites_the_next_save() {
    ScriptedCluster.run(
        1,
        test -> {
          Host host = new Host(test);
          InodeId file = host.fileOn(0);
          long handle = host.beginSave(file);
          host.loseFirstDrive();

          Vfs vfs = host.data.vfs();
          host.assertFailsAsLost(() -> vfs.writes().flushOnClose(handle));
          replace(host.other, file, NEW);

          host.recover();
          assertThat(host.other.read(file)).isEqualTo(NEW);
        });
  }

  @Test
  void a_drive_that_is_absent_for_one_mount_neither_loses_nor_overwrites_later_saves() {
    ScriptedCluster.run(
        1,
        test -> {
          Host host = new Host(test);
          InodeId lost = host.save(host.fileOn(0), OLD);
          InodeId kept = host.save(host.fileOn(1), OLD);
          InodeId rewritten = host.save(host.fileOn(0), OLD);
          InodeId interrupted = host.fileOn(0);
          var unused = host.beginSave(interrupted);

          JournalDisk absent = host.disk.replaceDrive(0);
          host.restart();
          test.pause(SETTLED);
          host.assertLost(lost);
          assertThat(host.run(() -> host.data.read(kept))).isEqualTo(OLD);
          host.save(rewritten, NEW);
          host.save(interrupted, NEW);

          host.disk.attach(absent); // both files now have blocks in two journals
          host.restart();
          assertThat(host.run(() -> host.data.read(rewritten))).isEqualTo(NEW);
          host.recover();
          host.assertContent(lost, OLD);
          host.assertContent(kept, OLD);
          host.assertContent(rewritten, NEW);
          host.assertContent(interrupted, NEW);
        });
  }
}
