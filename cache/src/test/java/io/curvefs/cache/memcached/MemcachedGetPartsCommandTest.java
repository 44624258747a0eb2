package io.curvefs.cache.memcached;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.cache.SliceBlockId;
import io.curvefs.cache.TestBlocks;
import io.curvefs.testing.TestSeed;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.Pipe;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.SplittableRandom;
import java.util.UUID;
import net.rubyeye.xmemcached.exception.MemcachedDecodeException;
import net.rubyeye.xmemcached.exception.MemcachedServerException;
import org.junit.jupiter.api.Test;

/** The parser of answers, fed by hand. */
class MemcachedGetPartsCommandTest {
  private static final MemcachedPartFormat FORMAT = MemcachedPartFormat.plain(new UUID(7, 7));
  private static final SliceBlockId ID =
      new SliceBlockId(3, 1, 2 * MemcachedPartLayout.BYTES + 77_000);

  private final byte[] bytes = TestBlocks.bytesOf(ID);
  private final byte[] received = new byte[ID.length()];
  private final List<MemcachedPartReceiver> parts = new ArrayList<>();
  private final ByteArrayOutputStream answer = new ByteArrayOutputStream();

  private int heard;

  private MemcachedGetPartsCommand command() {
    for (int part = 0; part < 3; part++) {
      ByteBuffer into =
          ByteBuffer.wrap(
              received, part * MemcachedPartLayout.BYTES, MemcachedPartLayout.length(ID, part));
      parts.add(new MemcachedPartReceiver(FORMAT, ID, part, List.of(into)));
    }
    return new MemcachedGetPartsCommand(parts, () -> heard++);
  }

  private byte[] value(int part) {
    ByteBuffer content =
        ByteBuffer.wrap(
            bytes, part * MemcachedPartLayout.BYTES, MemcachedPartLayout.length(ID, part));
    ByteBuffer value = ByteBuffer.allocate(FORMAT.valueBytes(ID, part));
    FORMAT.encode(value, ID, part, List.of(content));
    return value.array();
  }

  private MemcachedGetPartsCommandTest line(String line) {
    answer.writeBytes((line + "\r\n").getBytes(StandardCharsets.US_ASCII));
    return this;
  }

  private MemcachedGetPartsCommandTest value(String key, byte[] value) {
    line("VALUE " + key + " 0 " + value.length);
    answer.writeBytes(value);
    return line("");
  }

  /**
   * Feeds the answer in pieces as a connection does; whether the command was complete at its end.
   */
  private boolean feed(MemcachedGetPartsCommand command, SplittableRandom random) {
    ByteBuffer all = ByteBuffer.wrap(answer.toByteArray());
    ByteBuffer buffer = ByteBuffer.allocate(64 << 10);
    boolean done = false;
    while (!done && all.hasRemaining()) {
      int count = 1 + random.nextInt(Math.min(all.remaining(), buffer.remaining()));
      buffer.put(all.slice(all.position(), count)).flip();
      all.position(all.position() + count);
      done = command.decode(null, buffer);
      buffer.compact();
    }
    assertThat(all.hasRemaining()).isFalse();
    return done;
  }

  @Test
  void parts_arrive_in_any_order_and_in_any_pieces() {
    for (long seed : TestSeed.range(20)) {
      Arrays.fill(received, (byte) 0);
      heard = 0;
      MemcachedGetPartsCommand command = command();
      value(parts.get(2).key(), value(2)).value("stranger", new byte[70_000]);
      value(parts.get(0).key(), value(0)).value(parts.get(1).key(), value(1)).line("END");
      assertThat(feed(command, new SplittableRandom(seed))).as("seed %d", seed).isTrue();
      assertThat(command.getLatch().getCount()).isZero();
      assertThat(parts).hasSize(3).allMatch(MemcachedPartReceiver::decode);
      assertThat(heard).isPositive();
      assertThat(received).isEqualTo(bytes);
      parts.clear();
      answer.reset();
    }
  }

  @Test
  void a_part_that_is_not_there_or_of_another_length_or_comes_twice_is_told_apart() {
    MemcachedGetPartsCommand command = command();
    byte[] again = new byte[value(0).length];
    value(parts.get(0).key(), value(0)).value(parts.get(0).key(), again);
    value(parts.get(1).key(), new byte[90]).line("END");
    assertThat(feed(command, new SplittableRandom(1))).isTrue();
    assertThat(parts.get(0).decode()).isTrue();
    assertThat(parts.get(1).isPresent()).isTrue();
    assertThat(parts.get(1).decode()).isFalse();
    assertThat(parts.get(2).isPresent()).isFalse();
    assertThat(parts.get(2).decode()).isFalse();
  }

  @Test
  void once_abandoned_nothing_is_written_any_more_and_the_rest_is_skipped() {
    MemcachedGetPartsCommand command = command();
    value(parts.get(0).key(), value(0)).line("END");
    ByteBuffer all = ByteBuffer.wrap(answer.toByteArray());
    ByteBuffer start = all.slice(0, 100_000);
    assertThat(command.decode(null, start)).isFalse();
    byte[] before = received.clone();
    command.abandon();
    assertThat(command.decode(null, all.slice(100_000, all.limit() - 100_000))).isTrue();
    assertThat(received).isEqualTo(before);
  }

  /** Sends data through a pipe in random pieces; returns how much passed through the buffer. */
  private long receive(MemcachedGetPartsCommand command, ByteBuffer data, long seed)
      throws IOException {
    SplittableRandom random = new SplittableRandom(seed);
    ByteBuffer buffer = ByteBuffer.allocate(ResponseLineParser.BYTES_MAX);
    long buffered = 0;
    Pipe pipe = Pipe.open();
    try (Pipe.SinkChannel sink = pipe.sink();
        Pipe.SourceChannel source = pipe.source()) {
      source.configureBlocking(false);
      while (data.hasRemaining()) {
        int count = 1 + random.nextInt(Math.min(data.remaining(), 1 << random.nextInt(13)));
        data.position(data.position() + sink.write(data.slice(data.position(), count)));
        for (int before = heard; command.read(source, buffer) > 0; before = heard) {
          if (buffer.flip().hasRemaining()) {
            command.decode(null, buffer);
          }
          buffered += buffer.position();
          buffer.compact();
          assertThat(heard).as("each read postpones the idle timeout").isGreaterThan(before);
        }
      }
    }
    return buffered;
  }

  @Test
  void content_bypasses_the_buffer_of_the_connection() throws IOException {
    for (long seed : TestSeed.range(10)) {
      Arrays.fill(received, (byte) 0);
      MemcachedGetPartsCommand command = command();
      value(parts.get(2).key(), value(2)).value("unrequested", new byte[3000]);
      value(parts.get(0).key(), value(0)).value(parts.get(1).key(), value(1)).line("END");
      assertThat(receive(command, ByteBuffer.wrap(answer.toByteArray()), seed)).isLessThan(8000);
      assertThat(command.getLatch().getCount()).isZero();
      assertThat(parts).allMatch(MemcachedPartReceiver::decode);
      assertThat(received).isEqualTo(bytes);
      parts.clear();
      answer.reset();
    }
  }

  @Test
  void an_abandoned_command_reads_nothing_into_its_parts() throws IOException {
    MemcachedGetPartsCommand command = command();
    value(parts.get(0).key(), value(0)).line("END");
    ByteBuffer all = ByteBuffer.wrap(answer.toByteArray());
    assertThat(receive(command, all.slice(0, 100_000), 1)).isLessThan(2000);
    byte[] before = received.clone();
    command.abandon();
    assertThat(receive(command, all.position(100_000), 1)).isEqualTo(all.limit() - 100_000);
    assertThat(command.getLatch().getCount()).isZero();
    assertThat(received).isEqualTo(before);
  }

  @Test
  void what_the_server_says_instead_is_kept() {
    MemcachedGetPartsCommand command = command();
    line("SERVER_ERROR out of memory writing get response");
    assertThat(feed(command, new SplittableRandom(1))).isTrue();
    assertThat(command.getException()).isInstanceOf(MemcachedServerException.class);
  }

  @Test
  void garbage_ends_the_connection_and_takes_no_memory() {
    for (String garbage :
        List.of("HTTP/1.1 400 Bad Request", "VALUE x", "VALUE k 0 -5", "x".repeat(5000))) {
      MemcachedGetPartsCommand command = command();
      line(garbage);
      assertThatThrownBy(() -> command.decode(null, ByteBuffer.wrap(answer.toByteArray())))
          .as(garbage)
          .isInstanceOf(MemcachedDecodeException.class);
      parts.clear();
      answer.reset();
    }
  }
}
