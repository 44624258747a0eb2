package io.curvefs.client.state;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HexFormat;
import java.util.List;
import java.util.Objects;
import java.util.Random;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** The state's layout is read by later releases: a change needs a new version. */
class MountStateTest {
  private static final byte[] TEXT = "0123456789".repeat(12).getBytes(StandardCharsets.US_ASCII);

  @TempDir Path directory;

  private static byte[] golden() throws IOException {
    try (InputStream in = MountStateTest.class.getResourceAsStream("/mount-state-1.hex")) {
      String hex = new String(Objects.requireNonNull(in).readAllBytes(), StandardCharsets.US_ASCII);
      byte[] slots = HexFormat.of().parseHex(hex.replaceAll("#.*|\\s", ""));
      return Arrays.copyOf(slots, RecordStore.CHUNK_BYTES);
    }
  }

  @Test
  void version_1_is_written_as_in_the_golden_file() throws IOException {
    Path file = Files.createFile(directory.resolve("state"));
    MountState.open(file);
    MountState state = MountState.open(file);
    state.setSupervisor("1234-5678");
    state.markServing();
    state.add(RecordKind.FILE_HANDLE, 0x0102030405060708L, 7, 3, 1);
    state.addBytes(RecordKind.FUSE_INIT, TEXT);
    state.beginRequest(42, false).note(RecordKind.APPEND_OFFSET, 4096);
    state.markPrepared();

    assertThat(Arrays.mismatch(Files.readAllBytes(file), golden())).isEqualTo(-1);
  }

  @Test
  void the_golden_file_of_version_1_is_read() throws IOException {
    MountState state = MountState.open(Files.write(directory.resolve("state"), golden()));

    assertThat(state.origin()).isEqualTo(MountState.Origin.UPGRADE);
    assertThat(List.of(state.generation(), state.crashes(), state.upgrades()))
        .containsExactly(2L, 1L, 1L);
    StateRecord handle = state.inherited(RecordKind.FILE_HANDLE).get(0);
    assertThat(List.of(handle.get(0), handle.get(1), handle.get(3), handle.get(14)))
        .containsExactly(0x0102030405060708L, 7L, 1L, 0L);
    assertThat(state.inherited(RecordKind.FUSE_INIT).get(0).bytes()).isEqualTo(TEXT);
    assertThat(state.beginRequest(42, true).inherited(RecordKind.APPEND_OFFSET).get(0).get(0))
        .isEqualTo(4096);
  }

  @Test
  void the_codes_of_record_kinds_never_change() {
    assertThat(Arrays.stream(RecordKind.values()).map(kind -> kind.code)).doesNotHaveDuplicates();
    assertThat(Arrays.stream(RecordKind.values()).map(kind -> kind + "=" + kind.code))
        .contains(
            """
            FUSE_INIT=1 FIXED_SETTINGS=2 WAITING_REQUEST=3 PID_NAMESPACE=4 RECEIVED_REQUEST=5
            FILE_HANDLE=10 DIRTY_FILE=11 HELD_FILE=12 NEW_HANDLE=13 APPEND_OFFSET=14
            CACHED_VERSIONS=15 BACKING_FILE=16 DIRECTORY_HANDLE=17 RETIRED_PAGE=18
            RETRYING_THREAD=21 LAST_GRANT=22
            BLOCKS_TO_RETURN=23 DIRECTORY_NODE=24 LISTING_HANDLE=27 LISTING_PAGE=28 RECENT_PAGE=29
            SESSION=40 USED_GROUP=41 REQUEST_SLOT=42 MUTATION=43 SLICE_COUNTER=44
            LOCK_CLAIM=45 FILE_LOCKS=46 ERA=48 SEEN_POSITION=49 RETAINED_FILE=70"""
                .split("\\s", -1));
  }

  @Test
  void another_version_is_rejected_and_left_unchanged() throws IOException {
    byte[] newer = golden();
    newer[32] = 2;
    Path file = Files.write(directory.resolve("state"), newer);

    assertThatThrownBy(() -> MountState.open(file)).hasMessageContaining("version 2");
    assertThat(Arrays.mismatch(Files.readAllBytes(file), newer)).isEqualTo(-1);
  }

  @Test
  void an_incomplete_record_is_ignored_and_one_of_an_unknown_kind_is_kept() throws IOException {
    ByteBuffer image = ByteBuffer.wrap(golden()).order(ByteOrder.LITTLE_ENDIAN);
    image.putLong(RecordStore.SLOT_BYTES, 999);
    image.putLong(3 * RecordStore.SLOT_BYTES, 0); // killed before the byte record's tag
    Path file = Files.write(directory.resolve("state"), image.array());

    MountState state = MountState.open(file);
    assertThat(state.inherited(RecordKind.FUSE_INIT)).isEmpty();
    state.add(RecordKind.DIRTY_FILE, 5);

    ByteBuffer after = ByteBuffer.wrap(Files.readAllBytes(file)).order(ByteOrder.LITTLE_ENDIAN);
    assertThat(after.getLong(RecordStore.SLOT_BYTES)).isEqualTo(999);
    assertThat(after.getLong(2 * RecordStore.SLOT_BYTES)).isEqualTo(RecordKind.DIRTY_FILE.code);
  }

  @Test
  void records_survive_any_number_of_workers_and_their_slots_are_reused() throws IOException {
    Path file = Files.createFile(directory.resolve("state"));
    Random random = new Random(44);
    List<ByteBuffer> expected = List.of();
    for (int worker = 0; worker < 10; worker++) {
      MountState state = MountState.open(file);
      List<StateRecord> live = new ArrayList<>(state.inherited(RecordKind.RECENT_PAGE));
      assertThat(contents(live)).containsExactlyInAnyOrderElementsOf(expected);
      for (int step = 0; step < 2_000; step++) {
        byte[] content = new byte[random.nextInt(1_000)];
        random.nextBytes(content);
        live.add(state.addBytes(RecordKind.RECENT_PAGE, content));
        assertThat(live.get(live.size() - 1).bytes()).isEqualTo(content);
        if (live.size() > 500) {
          live.remove(random.nextInt(live.size())).remove();
        }
      }
      expected = contents(live);
    }
    assertThat(Files.size(file)).isEqualTo(2L * RecordStore.CHUNK_BYTES);
  }

  @Test
  void concurrent_threads_never_share_a_slot() {
    MountState state = MountState.inMemory();
    LongStream.range(0, 20_000)
        .parallel()
        .forEach(
            value -> {
              StateRecord temporary = state.add(RecordKind.HELD_FILE, -1);
              state.add(RecordKind.HELD_FILE, value);
              temporary.remove();
            });
    assertThat(
            state.afterCrash().inherited(RecordKind.HELD_FILE).stream()
                .mapToLong(record -> record.get(0))
                .sorted()
                .toArray())
        .isEqualTo(LongStream.range(0, 20_000).toArray());
  }

  private static List<ByteBuffer> contents(List<StateRecord> records) {
    return records.stream().map(record -> ByteBuffer.wrap(record.bytes())).toList();
  }

  @Test
  void a_note_reaches_only_its_own_request_and_ends_with_the_reply() {
    MountState first = MountState.inMemory();
    first.beginRequest(2, false).note(RecordKind.NEW_HANDLE, 20);
    first.beginRequest(4, false).note(RecordKind.NEW_HANDLE, 40);
    MountState second = first.afterCrash();
    second.beginRequest(2, true).note(RecordKind.NEW_HANDLE, 21);
    MountState third = second.afterCrash();

    RequestScope resent = third.beginRequest(2, true);
    assertThat(resent.inherited(RecordKind.NEW_HANDLE).stream().map(note -> note.get(0)))
        .containsExactly(20L, 21L);
    resent.end();
    assertThat(third.afterCrash().inheritedNotes(RecordKind.NEW_HANDLE)).hasSize(1);
    third.finishResends();
    assertThat(third.afterCrash().inheritedNotes(RecordKind.NEW_HANDLE)).isEmpty();
  }

  @Test
  void a_state_is_refused_only_while_it_has_a_retired_record(@TempDir Path temporary)
      throws IOException {
    Path file = Files.createFile(temporary.resolve("state"));
    MountState serving = MountState.open(file);
    serving.addBytes(RecordKind.LISTING_PAGE, new byte[300]);
    MountState.requireNoRetiredRecords(file);

    StateRecord retired = serving.addBytes(RecordKind.RETIRED_PAGE, new byte[300]);
    byte[] before = Files.readAllBytes(file);
    assertThatThrownBy(() -> MountState.requireNoRetiredRecords(file))
        .hasMessageContaining("kept a directory open");
    assertThat(file).hasBinaryContent(before);

    retired.remove();
    MountState.requireNoRetiredRecords(file);
  }
}
