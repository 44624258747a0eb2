package io.curvefs.client.file.writeback.journal;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.ClosedByInterruptException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class JournalSegmentDirectoryTest {
  @Test
  void what_is_mounted_over_the_directory_later_is_left_alone(@TempDir Path parent)
      throws IOException {
    Path path = parent.resolve("journal");
    try (JournalSegmentDirectory segments = JournalSegmentDirectory.open(path)) {
      segments.create(1).close();
      Files.move(path, parent.resolve("hidden"));
      Files.createDirectory(path);
      Path older = Files.createFile(path.resolve("0000000000000002.segment"));
      assertThatThrownBy(() -> segments.create(3)).hasMessageContaining("mounted over");
      assertThatThrownBy(() -> segments.delete(2)).hasMessageContaining("mounted over");
      assertThat(older).exists();
    }
  }

  @Test
  void who_has_it_is_told_to_the_next(@TempDir Path path) throws IOException {
    try (JournalSegmentDirectory first = JournalSegmentDirectory.open(path)) {
      assertThat(first.list()).isEmpty();
      assertThatThrownBy(() -> JournalSegmentDirectory.open(path))
          .hasMessageContaining("process " + ProcessHandle.current().pid() + ":");
    }
  }

  @Test
  void a_reader_that_is_interrupted_takes_the_segment_from_nobody(@TempDir Path path)
      throws IOException {
    try (JournalSegmentDirectory segments = JournalSegmentDirectory.open(path);
        JournalSegmentStore.Segment segment = segments.create(1)) {
      segment.append(List.of(ByteBuffer.wrap(new byte[] {1, 2})));
      ByteBuffer into = ByteBuffer.allocate(3);
      Thread.currentThread().interrupt();
      assertThatThrownBy(() -> segment.read(0, into))
          .isInstanceOf(ClosedByInterruptException.class);
      assertThat(Thread.interrupted()).isTrue();

      segment.append(List.of(ByteBuffer.wrap(new byte[] {3})));
      segment.force();
      segment.read(0, into);
      assertThat(into.array()).containsExactly(1, 2, 3);
    }
  }

  @Test
  void what_is_kept_aside_outlives_its_segment_and_the_next_of_that_number(@TempDir Path path)
      throws IOException {
    try (JournalSegmentDirectory segments = JournalSegmentDirectory.open(path)) {
      List<String> kept = new ArrayList<>();
      for (byte life = 1; life <= 2; life++) {
        try (JournalSegmentStore.Segment segment = segments.create(1)) {
          segment.append(List.of(ByteBuffer.wrap(new byte[] {life})));
          kept.add(segments.setAside(1));
          assertThat(segments.setAside(1)).as("again").isEqualTo(kept.get(life - 1));
          segments.writeNote(kept.get(life - 1) + ".7", "life " + life);
          segments.delete(1);
        }
      }
      assertThat(Files.readAllBytes(Path.of(kept.get(0)))).containsExactly(1);
      assertThat(Files.readAllBytes(Path.of(kept.get(1)))).containsExactly(2);
      assertThat(segments.notes()).containsValues("life 1", "life 2");
      assertThat(JournalSegmentDirectory.bytesIn(path)).as("to upload").isZero();
      Files.delete(Path.of(kept.get(0) + ".7.txt"));
      assertThat(segments.notes()).containsExactly(Map.entry(kept.get(1) + ".7", "life 2"));
    }
  }
}
