package io.curvefs.simulation;

import io.curvefs.client.file.writeback.journal.Journal;
import io.curvefs.client.file.writeback.journal.JournalSet;
import io.curvefs.proto.Inode;
import io.curvefs.runtime.simulation.SimulatedProcess;
import io.curvefs.runtime.simulation.Simulation;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/**
 * The drives with a host's write-back journals, which one process uses at a time. When that process
 * ends, the power often fails too, so that unsynced writes are lost or torn.
 */
public final class JournalDisk {
  /** The faults of a disk that is in use. */
  enum Fault {
    NONE,
    FULL,
    FAILING_SYNC,
    SLOW,

    /** A drive fails every call, until the fault or the process ends. */
    DEAD
  }

  private final Simulation simulation;
  private final String name;
  private final long journalBytesMax;
  private final Duration uploadDelayMax;
  private final List<JournalDrive> drives = new ArrayList<>();

  /** The disk from which its drive was removed, if any. */
  private @Nullable JournalDisk origin;

  private @Nullable JournalSet journals;
  private long congestionEndNanos;

  public JournalDisk(Simulation simulation, String name) {
    this(
        simulation,
        name,
        simulation.chance(0.4) ? 1 : simulation.random().nextInt(2, 4),
        simulation.chance(0.2) ? 256 << 10 : 2 << 20);
  }

  public JournalDisk(Simulation simulation, String name, int driveCount, long journalBytesMax) {
    this.simulation = simulation;
    this.name = name;
    this.journalBytesMax = journalBytesMax;
    uploadDelayMax = simulation.between(Duration.ofMillis(500), Duration.ofSeconds(15));
    while (drives.size() < driveCount) {
      drives.add(new JournalDrive(simulation, name));
    }
  }

  /** Recovers the journals for a new mount. */
  JournalSet open(SimulatedProcess process, UUID fileSystem) throws IOException {
    process.onKill(() -> journals = null);
    List<Journal> opened = new ArrayList<>();
    for (JournalDrive drive : List.copyOf(drives)) {
      opened.add(drive.open(process, fileSystem, journalBytesMax));
    }
    journals = new JournalSet(opened, false);
    return journals;
  }

  int driveCount() {
    return drives.size();
  }

  /** Gives the next mount an empty drive instead of this one, which is returned as a disk. */
  JournalDisk replaceDrive(int index) {
    JournalDisk removed = new JournalDisk(simulation, name + "-drive" + index, 0, journalBytesMax);
    removed.origin = this;
    removed.drives.add(drives.set(index, new JournalDrive(simulation, name)));
    return removed;
  }

  @Nullable JournalDisk origin() {
    return origin;
  }

  /** Gives the next mount another disk's drives too. */
  void attach(JournalDisk other) {
    drives.addAll(other.drives);
  }

  /** Whether a file has, or had, data on one of the drives. */
  boolean hasWritten(Inode file) {
    return drives.stream().anyMatch(drive -> drive.hasWritten(file));
  }

  /** Whether a drive with data of a file has ever been {@link Fault#DEAD}. */
  boolean hasFailedUnder(Inode file) {
    return drives.stream().anyMatch(drive -> drive.hasDied() && drive.hasWritten(file));
  }

  boolean hasLostJournal() {
    return journals != null && journals.all().stream().anyMatch(Journal::isLost);
  }

  /** Returns how long the next upload from this disk waits for the network. */
  Duration uploadDelay() {
    return simulation.nanos() < congestionEndNanos
        ? simulation.between(Duration.ofSeconds(1), Duration.ofSeconds(8))
        : simulation.between(uploadDelayMax.dividedBy(20), uploadDelayMax);
  }

  /** Makes every upload take seconds for a while. */
  public void congestUplink(Duration duration) {
    congestionEndNanos = simulation.nanos() + duration.toNanos();
  }

  /** Sets the fault of all drives. */
  void setFault(Fault next) {
    drives.forEach(drive -> drive.setFault(next));
  }

  void setFault(int drive, Fault next) {
    drives.get(drive).setFault(next);
  }

  /** Whether a mount has opened the journals, and has nothing left to commit. */
  public boolean isDrained() {
    return journals != null && journals.isDrained();
  }

  @Override
  public String toString() {
    return name;
  }
}
