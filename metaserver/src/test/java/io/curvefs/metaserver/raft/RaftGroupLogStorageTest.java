package io.curvefs.metaserver.raft;

import static org.assertj.core.api.Assertions.assertThat;

import com.alipay.sofa.jraft.conf.Configuration;
import com.alipay.sofa.jraft.entity.LogEntry;
import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.store.SharedRocksDbMemory;
import io.curvefs.testing.TestSeed;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;
import java.util.Random;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.rocksdb.Options;
import org.rocksdb.RocksDB;
import org.rocksdb.RocksIterator;

class RaftGroupLogStorageTest {
  private static final int GROUPS = 3;
  private static final int STEPS = 500;

  @TempDir Path directory;

  private final SharedRocksDbMemory resources = new SharedRocksDbMemory(8 << 20, 8 << 20);
  private final long seed = TestSeed.get();
  private final Random random = new Random(seed);

  @AfterEach
  void close() {
    resources.close();
  }

  private static RaftGroupLogStorage log(SharedRaftLogStore store, int number) throws IOException {
    return log(store, number, several -> {});
  }

  private static RaftGroupLogStorage log(
      SharedRaftLogStore store, int number, RaftGroupLogStorage.MembershipListener members)
      throws IOException {
    return new RaftGroupLogStorage(
        store,
        number,
        kind -> {},
        new LogWriteWatchdog(() -> 0, why -> {}).watch("", () -> false),
        members);
  }

  @Test
  void the_format_version_is_never_lowered() throws Exception {
    try (SharedRaftLogStore store = SharedRaftLogStore.open(directory, problem -> {})) {
      store.recordFormat(9);
      store.recordFormat(6);

      assertThat(store.formatVersion()).isEqualTo(9);
    }
    try (SharedRaftLogStore store = SharedRaftLogStore.open(directory, problem -> {})) {
      assertThat(store.formatVersion()).isEqualTo(9);
    }

    try (Options options = new Options();
        RocksDB db = RocksDB.openReadOnly(options, directory.toString())) {
      assertThat(db.get(RaftLogKeys.format())).containsExactly(9);
    }
  }

  @Test
  void the_last_entry_is_read_from_memory() throws Exception {
    RaftGroupLogStorage log;
    try (SharedRaftLogStore store = SharedRaftLogStore.open(directory, problem -> {})) {
      log = log(store, store.create(new RaftLogHeader(new RaftGroupId(1), 1)));
      log.appendEntry(LogEntries.data(1, 1, new byte[1]));
      log.truncateSuffix(0);
      assertThat(log.lastWritten()).isNull();
      log.appendEntry(LogEntries.data(1, 2, new byte[1]));
    }

    assertThat(log.getTerm(1)).isEqualTo(2);
  }

  @Test
  void a_log_tells_whether_its_group_has_several_members() throws Exception {
    try (SharedRaftLogStore store = SharedRaftLogStore.open(directory, problem -> {})) {
      int number = store.create(new RaftLogHeader(new RaftGroupId(1), 1));
      List<Boolean> told = new ArrayList<>();
      RaftGroupLogStorage log = log(store, number, told::add);
      log.appendEntry(LogEntries.members(1, 1, 5));
      log.appendEntry(LogEntries.members(2, 1, 5, 6));
      log.appendEntry(LogEntries.data(3, 1, new byte[1]));
      assertThat(told).containsExactly(false, true);
      LogEntries.init(log(store, number, told::add));
      assertThat(told).containsExactly(false, true, false, true);
    }
  }

  /** A log and what it must hold. */
  private final class Modelled {
    final int number;
    RaftGroupLogStorage log;
    long first = 1;
    long term = 1;
    final List<LogEntry> entries = new ArrayList<>();

    Modelled(SharedRaftLogStore store, int group) throws IOException {
      number = store.create(new RaftLogHeader(new RaftGroupId(group), 1));
      log = log(store, number);
    }

    private long next() {
      return first + entries.size();
    }

    void change() {
      switch (random.nextInt(10)) {
        case 0 -> {
          long kept = first + random.nextInt(entries.size() + 5);
          assertThat(log.truncatePrefix(kept)).isTrue();
          entries.subList(0, (int) Math.min(entries.size(), kept - first)).clear();
          first = kept;
        }
        case 1 -> {
          int kept = random.nextInt(entries.size() + 1);
          assertThat(log.truncateSuffix(first + kept - 1)).isTrue();
          entries.subList(kept, entries.size()).clear();
          term++;
        }
        case 2 -> {
          if (random.nextInt(10) == 0) {
            first = next() + random.nextInt(100);
            entries.clear();
            assertThat(log.reset(first)).isTrue();
          }
        }
        default -> append(1 + random.nextInt(20));
      }
    }

    private void append(int count) {
      List<LogEntry> added = new ArrayList<>();
      for (int i = 0; i < count; i++) {
        byte[] content = new byte[random.nextInt(500)];
        random.nextBytes(content);
        added.add(
            random.nextInt(20) == 0
                ? LogEntries.members(next() + i, term, 1 + random.nextInt(1_000))
                : LogEntries.data(next() + i, term, content));
      }
      assertThat(log.appendEntries(added)).isEqualTo(count);
      entries.addAll(added);
    }

    void check() {
      String members =
          entries.stream()
              .filter(entry -> entry.getPeers() != null)
              .reduce((one, next) -> next)
              .map(entry -> new Configuration(entry.getPeers()).toString())
              .orElse("");
      assertThat(LogEntries.init(log)).isEqualTo(members);
      assertThat(log.getFirstLogIndex()).isEqualTo(first);
      assertThat(log.getLastLogIndex()).isEqualTo(entries.isEmpty() ? 0 : next() - 1);
      assertThat(log.getEntry(first - 1)).isNull();
      assertThat(log.getEntry(next())).isNull();
      assertThat(LogEntries.all(log)).isEqualTo(entries);
    }
  }

  @Test
  @Tag("extended")
  void logs_in_one_store_hold_what_a_list_holds_also_when_it_is_opened_again() throws Exception {
    SharedRaftLogStore store = SharedRaftLogStore.open(directory, problem -> {});
    try {
      List<Modelled> logs = new ArrayList<>();
      for (int group = 0; group < GROUPS; group++) {
        logs.add(new Modelled(store, group));
      }
      for (int step = 0; step < STEPS; step++) {
        Modelled one = logs.get(random.nextInt(GROUPS));
        one.change();
        if (random.nextInt(50) == 0) {
          store.close();
          store = SharedRaftLogStore.open(directory, problem -> {});
          for (Modelled each : logs) {
            each.log = log(store, each.number);
            each.check();
          }
        }
      }
      logs.forEach(Modelled::check);
    } catch (Exception | AssertionError e) {
      throw new AssertionError("seed " + seed, e);
    } finally {
      store.close();
    }
  }

  /** Version 2 of the raft logs. What it says opens in every later version. */
  @Test
  void the_layout_is_frozen() throws Exception {
    try (SharedRaftLogStore store = SharedRaftLogStore.open(directory, problem -> {})) {
      store.create(new RaftLogHeader(new RaftGroupId(0), 1));
      RaftGroupLogStorage log = log(store, store.create(new RaftLogHeader(new RaftGroupId(7), 1)));
      log.appendEntries(
          List.of(
              LogEntries.data(1, 1, (byte) 1),
              LogEntries.members(2, 3, 6701),
              LogEntries.data(3, 3, (byte) 0x66)));
      log.truncatePrefix(2);
    }
    List<String> rows = new ArrayList<>();
    try (Options options = new Options();
        RocksDB db = RocksDB.openReadOnly(options, directory.toString());
        RocksIterator row = db.newIterator()) {
      for (row.seekToFirst(); row.isValid(); row.next()) {
        rows.add(HexFormat.of().formatHex(row.key()) + " " + HexFormat.of().formatHex(row.value()));
      }
    }
    assertThat(rows)
        .containsExactly(
            "0000000000 02",
            "0000000101 000000000000000000000001",
            "0000000201 000000070000000000000002",
            "00000002020000000000000002 ",
            "00000002030000000000000002 bbd201000000080310031802220e3132372e302e302e313a36373031"
                + "320038cd8895dcba9989c2eb01",
            "00000002030000000000000003 bbd20100000008021003180332016638e5fec38fc5818cd113");
    assertThat(RaftLogLinkFile.content(17))
        .isEqualTo("log 17 of the raft logs of all groups, which a newer curvefs keeps\n");
  }
}
