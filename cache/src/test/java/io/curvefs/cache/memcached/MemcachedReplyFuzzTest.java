package io.curvefs.cache.memcached;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.cache.SliceBlockId;
import io.curvefs.cache.TestBlocks;
import io.curvefs.testing.FuzzTarget;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.CountDownLatch;
import net.rubyeye.xmemcached.command.Command;
import net.rubyeye.xmemcached.exception.MemcachedDecodeException;
import org.junit.jupiter.api.Test;

/** Reads the input as the reply to {@code get} and to {@code stats}. */
class MemcachedReplyFuzzTest extends FuzzTarget {
  private static final MemcachedPartFormat FORMAT = MemcachedPartFormat.plain(new UUID(7, 7));
  private static final SliceBlockId ID = new SliceBlockId(3, 1, 20);
  private static final String MEMORY =
      "limit_maxbytes 67108864,total_malloced 67108864,growth_factor 1.25,chunk_size 48,slab_chunk_max 524288,uptime 9,9:total_pages 3,items:9:age 5";
  private static final String SSD =
      "extstore_limit_maxbytes 1073741824,extstore_pages_free 1,extstore_pages_used 15,ext_wbuf_size 4194304,ext_item_age 0,extstore_objects_written 1,slab_global_page_pool 2,9:chunk_size 600,9:used_chunks 1,9:free_chunks 1";

  @Override
  protected List<byte[]> seeds() {
    ByteBuffer content = ByteBuffer.wrap(TestBlocks.bytesOf(ID));
    ByteBuffer value = ByteBuffer.allocate(FORMAT.valueBytes(ID, 0));
    FORMAT.encode(value, ID, 0, List.of(content));
    String reply =
        "VALUE %s 0 %d\r\n%s\r\nEND\r\n"
            .formatted(FORMAT.key(ID, 0), value.limit(), new String(value.array(), ISO_8859_1));
    return List.of(reply.getBytes(ISO_8859_1), stats(MEMORY), stats(MEMORY + "," + SSD));
  }

  private static byte[] stats(String pairs) {
    return ("STAT " + pairs.replace(",", "\r\nSTAT ") + "\r\nEND\r\n").getBytes(ISO_8859_1);
  }

  @Override
  protected boolean parse(byte[] input) {
    byte[] content = new byte[ID.length()];
    MemcachedPartReceiver part =
        new MemcachedPartReceiver(FORMAT, ID, 0, List.of(ByteBuffer.wrap(content)));
    if (feed(new MemcachedGetPartsCommand(List.of(part), () -> {}), input) && part.decode()) {
      return true;
    }
    MemcachedStatsCommand stats =
        new MemcachedStatsCommand("stats", new CountDownLatch(1), () -> {});
    return feed(stats, input) && evaluate(stats.values());
  }

  private static boolean feed(Command command, byte[] input) {
    ByteBuffer buffer = ByteBuffer.wrap(input).limit(input.length / 2);
    try {
      return command.decode(null, buffer) || command.decode(null, buffer.limit(input.length));
    } catch (MemcachedDecodeException e) {
      return false;
    }
  }

  private static boolean evaluate(Map<String, String> stats) {
    try {
      MemcachedOccupancy occupancy = MemcachedOccupancy.of(stats, stats);
      occupancy.classes().forEach(each -> assertThat(each.chunksPerPage()).isPositive());
      MemcachedServerCapacity capacity = MemcachedServerCapacity.of(stats, stats);
      if (capacity.hasSsd()) {
        MemcachedSlabUsage.of(stats, stats).room(capacity, 600);
      }
      return true;
    } catch (NumberFormatException e) {
      return false;
    }
  }

  @Test
  void an_impossible_chunk_size_is_malformed() throws Exception {
    for (String setting :
        List.of(
            "growth_factor 0", "slab_chunk_max 0", "slab_chunk_max 5242880", "chunk_size -48")) {
      assertThat(accepts(stats(MEMORY + "," + setting))).as(setting).isFalse();
    }
  }
}
