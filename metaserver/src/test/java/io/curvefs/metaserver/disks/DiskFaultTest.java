package io.curvefs.metaserver.disks;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.metaserver.backup.BackupReader;
import io.curvefs.metaserver.backup.DataDirectoryRestorer;
import io.curvefs.metaserver.disks.ClusterTemplate.Age;
import io.curvefs.metaserver.disks.DiskFaultCell.Situation;
import io.curvefs.metaserver.store.RowStoreFailedException;
import io.curvefs.runtime.io.LocalFiles;
import io.curvefs.runtime.rpc.HostPort;
import io.curvefs.runtime.rpc.testing.FreePorts;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.function.Predicate;
import java.util.regex.Pattern;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.DynamicTest;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.TestFactory;
import org.junit.jupiter.api.io.TempDir;

/**
 * Crosses every kind of file in a data directory with every disk fault, on real metaservers. After
 * each, every acknowledged file is there. A single server may instead name the cause, and a rebuild
 * must then keep all files that the fault has not reached. The cells {@code POWER_CUT} and {@code
 * SOUND} test the opposite: sound data is never called damaged.
 *
 * <p>The property {@code curvefs.test.cells} is a regular expression that selects the cells of the
 * long test, whose names are like {@code LEADER_STOPPED/LOG_WAL/FLIPPED_BIT}. Without it, see
 * {@link DiskFaultCell#runsByDefault}.
 */
@Tag("extended")
class DiskFaultTest {
  private static final String SLICE =
      String.join(
          "|",
          "ALONE_STOPPED/LOG_WAL/FLIPPED_BIT",
          "LAGGING_PEER_STOPPED/LOG_WAL/FLIPPED_BIT",
          "ALONE_STOPPED/(GROUP_DIRECTORY/MISSING|LOG_DIRECTORY/OLD_COPY)",
          "ALONE_RUNNING/ROWS_TABLE/FLIPPED_BIT",
          "LAGGING_PEER_RUNNING/SNAPSHOT_TABLE/FLIPPED_BIT",
          "ONE_BIT/.*",
          "ROLLBACK/(ALONE/(DATA|VOTE)|BEFORE_LAGGING_PEER/DATA)_DIRECTORY",
          "READ_ERROR/(ALONE/SNAPSHOT_MANIFEST|ALL_THREE/.*)",
          "POWER_CUT/ALONE/(TORN_RECORD|RECORD_WITH_ZEROED_END)");

  private interface Scenario {
    String run(ClusterTemplate template, SupervisedCluster cluster) throws IOException;
  }

  private record Cell(String name, int servers, boolean runsByDefault, Scenario scenario) {
    boolean matches(String regex) {
      return Pattern.compile(regex).matcher(name).find();
    }
  }

  @TempDir Path directory;

  /** Each thread has its own templates, by their number of servers, and thus its own ports. */
  private final ThreadLocal<Map<Integer, ClusterTemplate>> templates =
      ThreadLocal.withInitial(HashMap::new);

  private ExecutorService threads;

  @AfterEach
  void stop() throws InterruptedException {
    threads.shutdown();
    assertThat(threads.awaitTermination(10, TimeUnit.MINUTES)).isTrue();
  }

  @TestFactory
  List<DynamicTest> common_faults_lose_no_acknowledged_file() {
    return start(cell -> cell.matches(SLICE), 1);
  }

  /** A cell mostly waits for elections and heartbeats, so several run at a time. */
  @Tag("long")
  @TestFactory
  List<DynamicTest> no_fault_loses_an_acknowledged_file() {
    String regex = System.getProperty("curvefs.test.cells");
    return start(
        cell -> regex == null ? cell.runsByDefault : cell.matches(regex),
        Integer.getInteger("curvefs.test.threads", 3));
  }

  private List<DynamicTest> start(Predicate<Cell> selected, int threadCount) {
    threads = Executors.newFixedThreadPool(threadCount);
    List<DynamicTest> tests = new ArrayList<>();
    for (Cell cell : table()) {
      if (selected.test(cell)) {
        Future<String> outcome = threads.submit(() -> run(cell));
        tests.add(DynamicTest.dynamicTest(cell.name, () -> report(cell, outcome)));
      }
    }
    assertThat(tests).as("the selected cells").isNotEmpty();
    return tests;
  }

  private static void report(Cell cell, Future<String> outcome) throws InterruptedException {
    try {
      System.out.println(cell.name + ": " + outcome.get());
    } catch (ExecutionException e) {
      throw new AssertionError(cell.name + ": " + e.getCause(), e.getCause());
    }
  }

  private String run(Cell cell) throws IOException {
    ClusterTemplate template = templates.get().get(cell.servers);
    if (template == null) {
      template =
          ClusterTemplate.create(Files.createTempDirectory(directory, "template"), cell.servers);
      templates.get().put(cell.servers, template);
    }
    Path target = directory.resolve(cell.name.replace('/', '-'));
    try (SupervisedCluster cluster = template.killedCluster(target)) {
      return cell.scenario.run(template, cluster);
    } finally {
      LocalFiles.deleteTree(target);
    }
  }

  private List<Cell> table() {
    List<Cell> cells = new ArrayList<>();
    for (PowerCut cut : PowerCut.values()) {
      cells.add(new Cell("POWER_CUT/ALONE/" + cut, 1, true, powerCut(cut, 1)));
      cells.add(new Cell("POWER_CUT/ONE_OF_THREE/" + cut, 3, false, powerCut(cut, 1)));
      cells.add(new Cell("POWER_CUT/ALL_THREE/" + cut, 3, true, powerCut(cut, 3)));
    }
    cells.add(new Cell("SOUND/RESTORED", 3, true, (template, cluster) -> restore(cluster)));
    cells.add(new Cell("SOUND/MOVED", 3, true, DiskFaultTest::move));
    cells.add(new Cell("ONE_BIT/SHARED_TABLE", 1, true, DiskFaultTest::flipSharedTable));
    cells.add(new Cell("ONE_BIT/COMPACTED_TABLE", 1, true, DiskFaultTest::flipBeforeCompaction));
    cells.add(new Cell("ONE_BIT/COORDINATOR", 1, true, DiskFaultTest::flipCoordinator));
    for (StoredKind kind : ReadErrorCell.KINDS) {
      cells.add(new Cell("READ_ERROR/ALONE/" + kind, 1, true, new ReadErrorCell(kind)::run));
      cells.add(new Cell("READ_ERROR/ALL_THREE/" + kind, 3, true, new ReadErrorCell(kind)::run));
    }
    for (RollbackCell.Victims victims : RollbackCell.Victims.values()) {
      for (StoredKind kind : RollbackCell.KINDS) {
        RollbackCell cell = new RollbackCell(victims, kind);
        if (cell.exists()) {
          cells.add(new Cell("ROLLBACK/" + victims + "/" + kind, victims.servers, true, cell::run));
        }
      }
    }
    for (Situation situation : Situation.values()) {
      for (StoredKind kind : StoredKind.values()) {
        for (DiskFault fault : DiskFault.values()) {
          DiskFaultCell cell = new DiskFaultCell(situation, kind, fault);
          if (cell.exists()) {
            String name = situation + "/" + kind + "/" + fault;
            cells.add(new Cell(name, situation.servers, cell.runsByDefault(), cell::run));
          }
        }
      }
    }
    return cells;
  }

  /** Damages one block of many in a table that the rows share with the snapshot. */
  private static String flipSharedTable(ClusterTemplate template, SupervisedCluster cluster)
      throws IOException {
    cluster.start(1);
    cluster.createFiles(400);
    cluster.takeSnapshots();
    cluster.createFiles(1);
    cluster.takeSnapshots();
    cluster.stop(1);
    DiskFault.FLIPPED_BIT.apply(
        largest(StoredKind.SNAPSHOT_TABLE, cluster, 1), template.directory());
    cluster.start(1);
    cluster.startCheck(SupervisedCluster.DATA_GROUP);
    cluster.awaitDamage();
    cluster.stop(1);
    cluster.start(1);

    int served = cluster.countServed();

    assertThat(served)
        .as("all but one block of names")
        .isBetween(380, cluster.acknowledged().size() - 1);
    cluster.stop(1);
    return new DiskFaultCell(
            Situation.ALONE_STOPPED, StoredKind.SNAPSHOT_TABLE, DiskFault.FLIPPED_BIT)
        .rebuild(cluster, served);
  }

  /** RocksDB refuses all writes once a compaction has met the damaged block. */
  private static String flipBeforeCompaction(ClusterTemplate template, SupervisedCluster cluster)
      throws IOException {
    cluster.start(1);
    cluster.createFiles(400);
    cluster.takeSnapshots();
    cluster.stop(1);
    DiskFault.FLIPPED_BIT.apply(largest(StoredKind.ROWS_TABLE, cluster, 1), template.directory());
    cluster.start(1);
    for (int flushes = 0; DiskFaultCell.damageRecords(cluster.data(1)).isEmpty(); flushes++) {
      assertThat(flushes).as("flushes without a compaction").isLessThan(20);
      try {
        cluster.dataReplica(1).flushRows();
      } catch (RowStoreFailedException e) { // the compaction has failed before the next write
        assertThat(e).hasMessageContaining("checksum mismatch");
      }
      cluster.createFiles(1);
    }

    cluster.createFiles(5);

    assertThat(cluster.exits()).isEmpty();
    assertThat(cluster.countServed()).isBetween(380, cluster.acknowledged().size() - 1);
    HostPort second = new HostPort("127.0.0.1", FreePorts.pair());
    assertThatThrownBy(() -> cluster.dataReplica(1).replaceMember(second, null, null).join())
        .hasMessageContaining("takes no new member");
    return "served";
  }

  /** The coordinator's snapshot shares no table with its rows, so nothing is lost. */
  private static String flipCoordinator(ClusterTemplate template, SupervisedCluster cluster)
      throws IOException {
    cluster.start(1);
    for (int snapshot = 0; snapshot < 2; snapshot++) {
      cluster.createFiles(1);
      cluster.takeSnapshots();
    }
    cluster.stop(1);
    for (Path table : StoredKind.ROWS_TABLE.in(cluster.data(1))) {
      if (table.startsWith(cluster.data(1).resolve("groups/0"))) {
        DiskFault.ZEROED_BLOCK.apply(table, template.directory());
      }
    }
    int all = cluster.acknowledged().size();
    return new DiskFaultCell(Situation.ALONE_STOPPED, StoredKind.ROWS_TABLE, DiskFault.ZEROED_BLOCK)
        .rebuild(cluster, all);
  }

  private static Path largest(StoredKind kind, SupervisedCluster cluster, int server)
      throws IOException {
    return Collections.max(
        kind.in(cluster.data(server)), Comparator.comparingLong(file -> file.toFile().length()));
  }

  private static Scenario powerCut(PowerCut cut, int affected) {
    return (template, cluster) -> {
      for (int server = 1; server <= template.addresses().size(); server++) {
        if (server <= affected) {
          cut.apply(
              cluster.data(server),
              template.copy(Age.OLD, server),
              template.copy(Age.LATER, server));
        }
        cluster.start(server);
      }
      cluster.createFiles(1);
      cluster.stop(1); // what was dropped must not look like damage once writes follow it
      cluster.start(1);
      cluster.takeSnapshots();
      DiskFaultCell.assertEachReplicaHasAllFiles(cluster, 1);
      return assertNothingWasDamaged(cluster);
    };
  }

  private static String restore(SupervisedCluster cluster) throws IOException {
    List<Integer> servers = List.of(1, 2, 3);
    servers.forEach(cluster::start);
    cluster.awaitReady();
    byte[] backup = cluster.backUp();
    servers.forEach(cluster::stop);
    for (int server : servers) {
      LocalFiles.deleteTree(cluster.data(server));
      BackupReader reader = new BackupReader(new ByteArrayInputStream(backup), "the backup");
      DataDirectoryRestorer.write(reader, cluster.data(server), bytes -> {});
      cluster.start(server);
    }
    DiskFaultCell.assertEachReplicaHasAllFiles(cluster, 1);
    cluster.awaitAgreement();
    return assertNothingWasDamaged(cluster);
  }

  private static String move(ClusterTemplate template, SupervisedCluster three) throws IOException {
    List<HostPort> addresses = new ArrayList<>(template.addresses());
    addresses.add(new HostPort("127.0.0.1", FreePorts.pair()));
    try (SupervisedCluster cluster =
        new SupervisedCluster(three.data(1).getParent(), addresses, three.acknowledged())) {
      List.of(1, 2, 3).forEach(cluster::start);
      cluster.awaitReady();
      cluster.start(4);
      SupervisedCluster.GROUPS.forEach(group -> cluster.move(group, 1, 4));
      cluster.stop(4);
      cluster.start(4);
      cluster.checkUntilSound();
      cluster.awaitAgreement();
      cluster.makeLeader(4, SupervisedCluster.DATA_GROUP);
      assertThat(cluster.listFiles()).isEqualTo(cluster.acknowledged());
      return assertNothingWasDamaged(cluster);
    }
  }

  private static String assertNothingWasDamaged(SupervisedCluster cluster) throws IOException {
    assertThat(cluster.exits()).isEmpty();
    for (int server : cluster.running()) {
      assertThat(DiskFaultCell.damageRecords(cluster.data(server))).isEmpty();
    }
    return "unharmed";
  }
}
