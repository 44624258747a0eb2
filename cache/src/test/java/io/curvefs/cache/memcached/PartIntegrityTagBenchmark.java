package io.curvefs.cache.memcached;

import io.curvefs.cache.page.PagePool;
import java.nio.ByteBuffer;
import java.security.GeneralSecurityException;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import javax.crypto.Cipher;
import javax.crypto.Mac;
import javax.crypto.spec.GCMParameterSpec;
import javax.crypto.spec.IvParameterSpec;
import javax.crypto.spec.SecretKeySpec;
import org.openjdk.jmh.annotations.Benchmark;
import org.openjdk.jmh.annotations.BenchmarkMode;
import org.openjdk.jmh.annotations.Fork;
import org.openjdk.jmh.annotations.Measurement;
import org.openjdk.jmh.annotations.Mode;
import org.openjdk.jmh.annotations.OutputTimeUnit;
import org.openjdk.jmh.annotations.Scope;
import org.openjdk.jmh.annotations.State;
import org.openjdk.jmh.annotations.Warmup;

/** Both seals of one part of 512 KiB, and the other keyed checksums that the JDK has. */
@State(Scope.Thread)
@BenchmarkMode(Mode.AverageTime)
@OutputTimeUnit(TimeUnit.MICROSECONDS)
@Fork(1)
@Warmup(iterations = 2, time = 1)
@Measurement(iterations = 3, time = 1)
public class PartIntegrityTagBenchmark {
  private final byte[] key = new byte[MacIntegrityTag.KEY_BYTES];
  private final MacIntegrityTag keyed = new MacIntegrityTag(key, new JdkGcmTag());
  private final ByteBuffer identity = ByteBuffer.allocate(52);
  private final List<ByteBuffer> pages =
      Stream.generate(() -> ByteBuffer.allocateDirect(PagePool.PAGE_BYTES))
          .limit(MemcachedPartLayout.BYTES / PagePool.PAGE_BYTES)
          .toList();

  @Benchmark
  public byte[] crc() {
    return new CrcIntegrityTag().compute(identity, pages);
  }

  @Benchmark
  public byte[] keyed() {
    return keyed.compute(identity, pages);
  }

  @Benchmark
  public byte[] hmacSha256() throws GeneralSecurityException {
    return hmac("HmacSHA256");
  }

  @Benchmark
  public byte[] hmacSha512() throws GeneralSecurityException {
    return hmac("HmacSHA512");
  }

  @Benchmark
  public byte[] gmac() throws GeneralSecurityException {
    Cipher cipher = Cipher.getInstance("AES/GCM/NoPadding");
    cipher.init(
        Cipher.ENCRYPT_MODE,
        new SecretKeySpec(key, "AES"),
        new GCMParameterSpec(128, new byte[12]));
    return asAssociatedData(cipher);
  }

  @Benchmark
  public byte[] poly1305() throws GeneralSecurityException {
    Cipher cipher = Cipher.getInstance("ChaCha20-Poly1305");
    cipher.init(
        Cipher.ENCRYPT_MODE, new SecretKeySpec(key, "ChaCha20"), new IvParameterSpec(new byte[12]));
    return asAssociatedData(cipher);
  }

  private byte[] asAssociatedData(Cipher cipher) throws GeneralSecurityException {
    pages.forEach(page -> cipher.updateAAD(page.duplicate()));
    return cipher.doFinal();
  }

  private byte[] hmac(String name) throws GeneralSecurityException {
    Mac mac = Mac.getInstance(name);
    mac.init(new SecretKeySpec(key, name));
    pages.forEach(page -> mac.update(page.duplicate()));
    return mac.doFinal();
  }
}
