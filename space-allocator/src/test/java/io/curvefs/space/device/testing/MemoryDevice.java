package io.curvefs.space.device.testing;

import io.curvefs.space.device.BlockDevice;
import io.curvefs.space.device.DeviceRange;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.Arrays;
import java.util.concurrent.ConcurrentSkipListMap;

/** A device in memory: blocks that were never written, or were discarded, take no room. */
public final class MemoryDevice implements BlockDevice {
  private final ConcurrentSkipListMap<Long, byte[]> blocks = new ConcurrentSkipListMap<>();
  private final byte untouched;
  private final String name;
  private volatile long bytes;
  private volatile long size;
  private volatile boolean closed;

  public MemoryDevice(long size) {
    this(size, (byte) 0);
  }

  /**
   * @param name that other devices may have too, as those that are opened at one address
   */
  public MemoryDevice(long size, String name) {
    this(size, (byte) 0, name);
  }

  /**
   * @param untouched what blocks are full of that were never written, or were discarded: a device
   *     may have been somebody else's, and need not forget what was discarded
   */
  public MemoryDevice(long size, byte untouched) {
    this(size, untouched, "");
  }

  private MemoryDevice(long size, byte untouched, String name) {
    this.name = name.isEmpty() ? Integer.toHexString(System.identityHashCode(this)) : name;
    this.untouched = untouched;
    this.bytes = size;
    this.size = size;
  }

  /** Gives it another size, which {@link #refreshSize} finds. */
  public void resize(long newBytes) {
    bytes = newBytes;
  }

  /** Blocks that have content. */
  public int allocatedBlocks() {
    return blocks.size();
  }

  @Override
  public String name() {
    return "memory://" + name;
  }

  @Override
  public long size() {
    return size;
  }

  @Override
  public long refreshSize() throws IOException {
    refuseClosed();
    size = bytes;
    return size;
  }

  private void refuseClosed() throws IOException {
    if (closed) {
      throw new IOException(name() + " is closed");
    }
  }

  @Override
  public void read(ByteBuffer into, long offset) throws IOException {
    DeviceRange range = DeviceRange.of(into, offset).within(this);
    refuseClosed();
    for (int at = 0; at < range.length(); at += BLOCK_BYTES) {
      byte[] block = blocks.get(offset + at);
      if (block == null) {
        block = new byte[BLOCK_BYTES];
        Arrays.fill(block, untouched);
      }
      into.put(into.position() + at, block);
    }
  }

  @Override
  public void write(ByteBuffer from, long offset) throws IOException {
    DeviceRange range = DeviceRange.of(from, offset).within(this);
    refuseClosed();
    for (int at = 0; at < range.length(); at += BLOCK_BYTES) {
      byte[] block = new byte[BLOCK_BYTES];
      from.get(from.position() + at, block);
      blocks.put(offset + at, block);
    }
  }

  @Override
  public void flush() throws IOException {
    refuseClosed();
  }

  @Override
  public long epoch() {
    return 0;
  }

  @Override
  public boolean discard(long offset, long length) throws IOException {
    DeviceRange range = new DeviceRange(offset, length).within(this);
    refuseClosed();
    blocks.subMap(offset, range.end()).clear();
    return true;
  }

  @Override
  public void close() {
    closed = true;
  }
}
