package io.curvefs.metaserver.raft;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.store.DamagedDataException;
import io.curvefs.metaserver.store.SharedRocksDbMemory;
import io.curvefs.runtime.io.LocalFiles;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/**
 * A start must tell a write that a power cut has interrupted from acknowledged ones that are lost.
 */
class SyncedLogPositionTest {
  private static final int ENTRIES = 100;
  private static final int ENTRY_BYTES = 1000;

  @TempDir Path directory;
  private Path writeAheadLog;
  private Path position;
  private byte[] positionAtStart;
  private byte[] positionBeforeLastWrite;

  @BeforeEach
  void write() throws IOException {
    new SharedRocksDbMemory(1 << 20, 1 << 20).close(); // loads the native library
    position = directory.resolve("SYNCED");
    byte[] content = new byte[ENTRY_BYTES];
    Arrays.fill(content, (byte) 7);
    try (SharedRaftLogStore store = SharedRaftLogStore.open(directory, problem -> {})) {
      int log = store.create(new RaftLogHeader(new RaftGroupId(1), 1));
      positionAtStart = Files.readAllBytes(position);
      for (int index = 1; index <= ENTRIES; index++) {
        positionBeforeLastWrite = Files.readAllBytes(position);
        store.append(log, List.of(new SharedRaftLogStore.Entry(index, content, false)));
      }
    }
    writeAheadLog =
        LocalFiles.list(directory).stream()
            .filter(file -> file.toString().endsWith(".log"))
            .findFirst()
            .orElseThrow();
  }

  private void spoilLastWrite(boolean keepsLength) throws IOException {
    byte[] bytes = Files.readAllBytes(writeAheadLog);
    byte[] start = Arrays.copyOf(bytes, bytes.length - ENTRY_BYTES / 2);
    Files.write(writeAheadLog, keepsLength ? Arrays.copyOf(start, bytes.length) : start);
  }

  private long lastEntry() throws IOException {
    try (SharedRaftLogStore store = SharedRaftLogStore.open(directory, problem -> {})) {
      return store.last(1);
    }
  }

  private void assertRefusedAndUnchanged() throws IOException {
    byte[] before = Files.readAllBytes(writeAheadLog);
    assertThatThrownBy(this::lastEntry).isInstanceOf(DamagedDataException.class);
    assertThat(writeAheadLog).hasBinaryContent(before);
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void an_interrupted_last_write_is_dropped(boolean keepsLength) throws IOException {
    spoilLastWrite(keepsLength);
    Files.write(position, positionBeforeLastWrite);

    assertThat(lastEntry()).isEqualTo(ENTRIES - 1);
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void the_same_defect_in_an_acknowledged_write_is_damage(boolean keepsLength) throws IOException {
    spoilLastWrite(keepsLength);

    assertRefusedAndUnchanged();
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void a_flipped_bit_before_the_end_is_damage_even_without_a_current_position(boolean hasPosition)
      throws IOException {
    byte[] bytes = Files.readAllBytes(writeAheadLog);
    bytes[bytes.length / 2] ^= 1;
    Files.write(writeAheadLog, bytes);
    Files.delete(position);
    if (hasPosition) {
      Files.write(position, positionAtStart);
    }

    assertRefusedAndUnchanged();
    try (SharedRaftLogStore readable = SharedRaftLogStore.openDamaged(directory)) {
      assertThat(readable.last(1)).isBetween(ENTRIES / 2 - 2L, ENTRIES / 2L);
    }
  }

  @Test
  void a_directory_of_an_earlier_release_opens_after_an_interrupted_write() throws IOException {
    spoilLastWrite(false);
    Files.delete(position);

    assertThat(lastEntry()).isEqualTo(ENTRIES - 1);
  }
}
