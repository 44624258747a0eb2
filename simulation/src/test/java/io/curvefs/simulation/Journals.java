package io.curvefs.simulation;

import io.curvefs.proto.Inode;
import io.curvefs.runtime.simulation.SimulatedProcess;
import io.curvefs.runtime.simulation.Simulation;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * The write-back journals of a scenario's hosts, and their faults. A host that is lost is replaced
 * by one with a new disk. Its old disk may return in another machine, which only uploads. A host
 * may also lose one of its drives, which may return there or in another machine.
 */
public final class Journals {
  private final Scenario scenario;
  private final Simulation simulation;
  private final List<JournalDisk> disks = new ArrayList<>();
  private final List<JournalDisk> lost = new ArrayList<>();
  private final List<Machine> returned = new ArrayList<>();
  private boolean isEnabled;

  Journals(Scenario scenario) {
    this.scenario = scenario;
    simulation = scenario.simulation();
  }

  /** Whether a seed has journals: the first one does, and every third from there. */
  public static boolean areUsedBy(long seed) {
    return Math.floorMod(seed, 3) == 1;
  }

  /** Gives the first host and most others a journal. Call it during the set-up. */
  public void enable() {
    isEnabled = true;
  }

  public boolean isEnabled() {
    return isEnabled;
  }

  /** Returns the disk for a new host, or null if it has no journal. */
  @Nullable JournalDisk diskForNewHost() {
    return isEnabled && (disks.isEmpty() || simulation.chance(0.7)) ? newDisk() : null;
  }

  private JournalDisk newDisk() {
    JournalDisk disk = new JournalDisk(simulation, "disk" + (disks.size() + 1));
    disks.add(disk);
    return disk;
  }

  /** Whether a file may have data on a drive that has left this disk's host, and not returned. */
  public boolean isLost(@Nullable JournalDisk disk, Inode file) {
    return lost.contains(disk) || lost.stream().anyMatch(other -> other.hasWritten(file));
  }

  public boolean hasLost() {
    return !lost.isEmpty();
  }

  /** Whether a drive with data of a file has been dead while it was mounted. */
  public boolean hasFailedUnder(Inode file) {
    return disks.stream().anyMatch(disk -> disk.hasFailedUnder(file));
  }

  /** Runs in the driver until the faults end. */
  void injectFaults() {
    JournalDisk.Fault[] faults = JournalDisk.Fault.values();
    while (isEnabled && scenario.hasFaults()) {
      JournalDisk disk = disks.get(simulation.random().nextInt(disks.size()));
      JournalDisk.Fault fault =
          simulation.chance(0.4)
              ? JournalDisk.Fault.NONE
              : faults[simulation.random().nextInt(faults.length)];
      int drive = simulation.random().nextInt(disk.driveCount());
      simulation.trace(() -> "FAULT of " + disk + ", drive " + drive + ": " + fault);
      simulation.count("journal.disk." + fault);
      disk.setFault(drive, fault);
      simulation.driver().pause(simulation.between(Duration.ofSeconds(1), Duration.ofSeconds(10)));
      while (fault == JournalDisk.Fault.DEAD && scenario.hasFaults() && simulation.chance(0.95)) {
        simulation.driver().pause(Duration.ofSeconds(1));
      }
      if (disk.hasLostJournal()) {
        simulation.count("journal.drive-lost-while-mounted");
      }
      disks.forEach(each -> each.setFault(JournalDisk.Fault.NONE)); // the drive may have moved
      if (scenario.hasFaults() && hasLost() && simulation.chance(0.04)) {
        returnDisk(lost.get(0));
      }
      if (scenario.hasFaults() && hasLost() && simulation.chance(0.2)) {
        returnToOrigin(lost.get(lost.size() - 1));
      }
    }
  }

  /** Crashes or loses the host that has a disk, if there is one. The caller may be on that host. */
  public void failHostOf(@Nullable JournalDisk disk) {
    for (SimulatedHost host : scenario.hosts()) {
      if (disk != null && disk.equals(host.disk())) {
        if (disk.driveCount() > 1 && simulation.chance(0.5)) {
          JournalDisk drive = disk.replaceDrive(simulation.random().nextInt(disk.driveCount()));
          simulation.trace(() -> "FAULT " + host.name() + " loses " + drive);
          simulation.count("journal.drive-lost");
          disks.add(drive);
          lost.add(drive);
        } else if (simulation.chance(0.7)) {
          simulation.trace(() -> "FAULT " + host.name() + " is lost with " + disk);
          simulation.count("journal.host-lost");
          lost.add(disk);
          host.setDisk(newDisk());
        }
        host.crash(simulation.between(Duration.ofSeconds(1), Duration.ofSeconds(45)));
      }
    }
  }

  /** Restarts the host that has lost a drive with that drive, if there is such a host. */
  private void returnToOrigin(JournalDisk drive) {
    JournalDisk origin = drive.origin();
    for (SimulatedHost host : scenario.hosts()) {
      if (origin != null && origin.equals(host.disk())) {
        simulation.trace(() -> "FAULT " + host.name() + " restarts with " + drive);
        simulation.count("journal.drive-returned");
        lost.remove(drive);
        disks.remove(drive);
        origin.attach(drive);
        host.crash(Duration.ofSeconds(1));
      }
    }
  }

  /** Lets all lost disks return. */
  public void returnLostDisks() {
    List.copyOf(lost).forEach(this::returnDisk);
  }

  private void returnDisk(JournalDisk disk) {
    simulation.count("journal.returned");
    lost.remove(disk);
    Machine machine =
        new Machine(simulation, "host-of-" + disk) {
          @Override
          protected void boot(SimulatedProcess started) throws IOException {
            boolean mustSucceed = scenario.isHealthy();
            try {
              scenario.mountWithoutActors(started, disk);
            } catch (IOException e) {
              SplitChecker.requireNoWrongGroup(e);
              if (mustSucceed) {
                throw e;
              }
              crash(Duration.ofSeconds(1));
            }
          }
        };
    returned.add(machine);
    machine.start();
  }

  /** Waits until every disk that is not lost has been uploaded and committed. */
  public void awaitDrained() throws Exception {
    for (JournalDisk disk : disks) {
      scenario.await(disk + " is uploaded", () -> lost.contains(disk) || disk.isDrained());
    }
  }

  /** Stops the machines of the disks that have returned. */
  void stop() {
    returned.forEach(Machine::stop);
  }
}
