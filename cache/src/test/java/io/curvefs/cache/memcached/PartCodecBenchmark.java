package io.curvefs.cache.memcached;

import io.curvefs.cache.page.PagePool;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.openjdk.jmh.annotations.Benchmark;
import org.openjdk.jmh.annotations.BenchmarkMode;
import org.openjdk.jmh.annotations.Fork;
import org.openjdk.jmh.annotations.Measurement;
import org.openjdk.jmh.annotations.Mode;
import org.openjdk.jmh.annotations.OutputTimeUnit;
import org.openjdk.jmh.annotations.Param;
import org.openjdk.jmh.annotations.Scope;
import org.openjdk.jmh.annotations.Setup;
import org.openjdk.jmh.annotations.State;
import org.openjdk.jmh.annotations.Warmup;

/** Both codecs on one part of 512 KiB, with the JDK's cipher. */
@State(Scope.Thread)
@BenchmarkMode(Mode.AverageTime)
@OutputTimeUnit(TimeUnit.MICROSECONDS)
@Fork(1)
@Warmup(iterations = 2, time = 1)
@Measurement(iterations = 3, time = 1)
public class PartCodecBenchmark {
  @Param({"false", "true"})
  public boolean encrypted;

  private final ByteBuffer identity = ByteBuffer.allocate(52);
  private final ByteBuffer value = ByteBuffer.allocate(MemcachedTier.ITEM_BYTES_MIN);
  private final List<ByteBuffer> pages =
      Stream.generate(() -> ByteBuffer.allocateDirect(PagePool.PAGE_BYTES))
          .limit(MemcachedPartLayout.BYTES / PagePool.PAGE_BYTES)
          .toList();
  private PartCodec codec;

  @Setup
  public void choose() {
    byte[] key = new byte[EncryptingPartCodec.KEY_BYTES];
    codec = encrypted ? new EncryptingPartCodec(key, new JdkGcmCipher()) : new CrcPartCodec();
  }

  @Benchmark
  public ByteBuffer encode() {
    codec.encode(identity, pages, value.clear());
    return value;
  }

  /** A wrong tag costs as much as the right one. */
  @Benchmark
  public boolean decode() {
    return codec.decode(identity, new byte[codec.tagBytes()], pages);
  }
}
