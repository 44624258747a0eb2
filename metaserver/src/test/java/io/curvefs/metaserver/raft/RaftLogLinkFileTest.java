package io.curvefs.metaserver.raft;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.alipay.sofa.jraft.conf.ConfigurationManager;
import com.alipay.sofa.jraft.entity.LogEntry;
import com.alipay.sofa.jraft.option.RaftOptions;
import com.alipay.sofa.jraft.storage.impl.RocksDBLogStorage;
import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.store.SharedRocksDbMemory;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class RaftLogLinkFileTest {
  private static final RaftGroupId GROUP = new RaftGroupId(3);
  private static final String MEMBERS = "127.0.0.1:6701";

  @TempDir Path root;

  private final SharedRocksDbMemory resources = new SharedRocksDbMemory(8 << 20, 8 << 20);
  private Path directory;
  private SharedRaftLogStore store;

  /** What the former log has. */
  private List<LogEntry> entries;

  @BeforeEach
  void open() throws IOException {
    directory = root.resolve("3/log");
    store = SharedRaftLogStore.open(root.resolve("logs"), problem -> {});
  }

  @AfterEach
  void close() {
    store.close();
    resources.close();
  }

  private RaftLogLinkFile link() {
    return new RaftLogLinkFile(GROUP, directory, store);
  }

  private RaftGroupLogStorage log(int number) throws IOException {
    return new RaftGroupLogStorage(
        store,
        number,
        kind -> {},
        new LogWriteWatchdog(() -> 0, why -> {}).watch("", () -> false),
        several -> {});
  }

  private RocksDBLogStorage former() {
    return new RocksDBLogStorage(directory.toString(), new RaftOptions());
  }

  /** As a version before the common store leaves it: cut off in the middle, with members twice. */
  private void writeFormer() throws IOException {
    Files.createDirectories(directory);
    RocksDBLogStorage former = former();
    LogEntries.init(former);
    entries = new ArrayList<>();
    for (int index = 1; index <= 500; index++) {
      entries.add(
          index == 1 || index == 300
              ? LogEntries.members(index, 1, 6701)
              : LogEntries.data(index, 1 + index / 100, new byte[index]));
    }
    assertThat(former.appendEntries(entries)).isEqualTo(500);
    assertThat(former.truncatePrefix(201)).isTrue();
    entries.subList(0, 200).clear();
    former.shutdown();
  }

  private void assertTakenOver() throws IOException {
    int number = link().resolve(true);
    RaftGroupLogStorage log = log(number);
    assertThat(LogEntries.init(log)).isEqualTo(MEMBERS);
    assertThat(LogEntries.all(log)).isEqualTo(entries);
    assertThat(log.getFirstLogIndex()).isEqualTo(201);
    assertThat(store.logsOf(GROUP)).containsExactly(number);
    assertThat(files(directory)).containsExactly("CURRENT");
    assertThat(link().resolve(true)).isEqualTo(number);
  }

  private static List<String> files(Path directory) throws IOException {
    try (Stream<Path> files = Files.list(directory)) {
      return files.map(file -> file.getFileName().toString()).toList();
    }
  }

  @Test
  void a_log_of_an_older_version_is_taken_over_once() throws Exception {
    writeFormer();
    assertTakenOver();
  }

  @Test
  void killed_while_it_copies_the_next_start_copies_anew() throws Exception {
    writeFormer();
    int begun = store.create(new RaftLogHeader(GROUP, 201));
    log(begun).appendEntries(entries.subList(0, 100));
    assertTakenOver();
  }

  @Test
  void killed_before_the_copy_counts_the_next_start_copies_anew() throws Exception {
    writeFormer();
    LegacyRaftLog.copy(directory, GROUP, store);
    Files.writeString(directory.resolve("CURRENT.new"), "log 1 ");
    assertTakenOver();
  }

  @Test
  void killed_when_the_copy_counts_the_next_start_removes_the_old_files() throws Exception {
    writeFormer();
    Path old = root.resolve("old");
    Files.createDirectory(old);
    for (String name : files(directory)) {
      Files.copy(directory.resolve(name), old.resolve(name));
    }
    link().resolve(true);
    for (String name : files(old)) {
      if (!name.equals("CURRENT")) {
        Files.copy(old.resolve(name), directory.resolve(name));
      }
    }
    assertTakenOver();
  }

  @Test
  void an_older_version_does_not_begin_an_empty_log_and_spoils_nothing() throws Exception {
    writeFormer();
    link().resolve(true);
    assertThat(former().init(LogEntries.options(new ConfigurationManager()))).isFalse();
    assertTakenOver();
  }

  @Test
  void a_group_whose_directory_was_moved_away_begins_anew_and_has_its_log_when_it_is_back()
      throws Exception {
    int own = link().resolve(false);
    log(own).appendEntry(LogEntries.data(1, 1));
    Path away = root.resolve("away");
    Files.move(directory, away);
    int next = link().resolve(false);
    assertThat(log(next).getLastLogIndex()).isZero();

    Files.move(directory, root.resolve("of-no-use"));
    Files.move(away, directory);
    assertThat(link().resolve(true)).isEqualTo(own);
    assertThat(log(own).getLastLogIndex()).isEqualTo(1);
  }

  @Test
  void rows_without_their_log_are_refused() throws Exception {
    assertThatThrownBy(() -> link().resolve(true))
        .hasMessageContaining("its log")
        .hasMessageContaining("is missing");
    link().resolve(false);
    store.close();
    store = SharedRaftLogStore.open(root.resolve("others"), problem -> {});
    assertThatThrownBy(() -> link().resolve(true)).hasMessageContaining("which is not in");
  }
}
