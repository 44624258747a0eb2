package io.curvefs.client.testing;

import io.curvefs.client.file.writeback.journal.JournalSegmentStore;
import java.io.EOFException;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.TreeMap;

/**
 * Segments in memory that lose power: of what was not forced any sectors may be there or not, in
 * any order, and so may a part of the new length. Thread-safe.
 */
public final class LossySegments implements JournalSegmentStore {
  private static final int SECTOR = 512;

  private final Map<Long, Content> contents = new TreeMap<>();
  private boolean off;
  private boolean failing;
  private boolean failingForces;
  private boolean failingCuts;
  private boolean hanging;
  private boolean held;
  private Runnable onTruncate = () -> {};
  private final Map<String, Content> kept = new TreeMap<>();
  private final Map<String, String> notes = new TreeMap<>();
  private long bytesRead;
  private long bytesWritten;
  private long availableBytes;

  private static final class Content {
    byte[] bytes = new byte[0];
    byte[] forced = new byte[0];
    int unreadableFrom;
    int unreadableTo;
  }

  /** From now on nothing works. */
  public synchronized void cutPower() {
    off = true;
  }

  /** Whether writes fail, as those of a full disk do. */
  public synchronized void fail(boolean now) {
    failing = now;
  }

  /** Whether bytes are taken, but cannot be forced. */
  public synchronized void failForces(boolean now) {
    failingForces = now;
  }

  /** Whether writes wait for this to be told otherwise. */
  public synchronized void hang(boolean now) {
    hanging = now;
    held = false;
    notifyAll();
  }

  /** Returns once a write waits. */
  public synchronized void awaitHeld() throws InterruptedException {
    while (!held) {
      wait();
    }
  }

  /** Whether segments cannot be cut, nor removed. */
  public synchronized void failCuts(boolean now) {
    failingCuts = now;
  }

  /** What happens while a segment is cut. */
  public synchronized void onTruncate(Runnable what) {
    onTruncate = what;
  }

  /** What is found after the power is back. */
  public synchronized LossySegments afterPowerCut(Random random) {
    LossySegments after = new LossySegments();
    contents.forEach((number, content) -> after.put(number, survived(content, random)));
    return after;
  }

  /** What is found after the process was killed: all that was written. */
  public synchronized LossySegments copy() {
    LossySegments after = new LossySegments();
    contents.forEach((number, content) -> after.put(number, content.bytes));
    return after;
  }

  private static byte[] survived(Content content, Random random) {
    int least = Math.min(content.forced.length, content.bytes.length);
    int length = least + random.nextInt(content.bytes.length - least + 1);
    byte[] bytes = Arrays.copyOf(content.forced, length);
    for (int at = least; at < length; at++) {
      if (at == least || at % SECTOR == 0) {
        int end = Math.min(length, (at / SECTOR + 1) * SECTOR);
        if (random.nextBoolean()) {
          System.arraycopy(content.bytes, at, bytes, at, end - at);
        }
      }
    }
    return bytes;
  }

  /** Makes a segment of these bytes. */
  public synchronized void put(long number, byte[] bytes) {
    Content content = new Content();
    content.bytes = bytes.clone();
    content.forced = bytes.clone();
    contents.put(number, content);
  }

  /** Damages a byte behind the back of who has the segment open. */
  public synchronized void flip(long number, int at) {
    contents.get(number).bytes[at] ^= 1;
  }

  /** Damages the first of these bytes, wherever they are. */
  public synchronized void flip(byte[] what) {
    for (Content content : contents.values()) {
      for (int at = 0; at + what.length <= content.bytes.length; at++) {
        if (Arrays.equals(content.bytes, at, at + what.length, what, 0, what.length)) {
          content.bytes[at] ^= 1;
          return;
        }
      }
    }
    throw new IllegalArgumentException("not there");
  }

  /** A disk that fails here does so for good. */
  @Override
  public void pause() {}

  /** Has the disk give back no more what lies there. */
  public synchronized void failReads(long number, int from, int to) {
    contents.get(number).unreadableFrom = from;
    contents.get(number).unreadableTo = to;
  }

  public synchronized byte[] bytes(long number) {
    return contents.get(number).bytes.clone();
  }

  /** How much of a segment survives a power cut. */
  public synchronized int forcedBytes(long number) {
    return contents.get(number).forced.length;
  }

  /** Bytes of what is kept aside. */
  public synchronized byte[] keptBytes(String where) {
    return kept.get(where).bytes.clone();
  }

  /** Of all segments so far. */
  public synchronized long bytesRead() {
    return bytesRead;
  }

  /** Appended to all segments so far. */
  public synchronized long bytesWritten() {
    return bytesWritten;
  }

  private synchronized void requirePower() throws IOException {
    if (off) {
      throw new IOException("the power is off");
    }
  }

  private synchronized void awaitNotHanging() throws IOException {
    try {
      while (hanging) {
        held = true;
        notifyAll();
        wait();
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new InterruptedIOException();
    }
  }

  private synchronized void requireCuttable() throws IOException {
    requirePower();
    if (failingCuts) {
      throw new IOException("input/output error");
    }
  }

  private synchronized void requireWritable() throws IOException {
    requirePower();
    if (failing) {
      throw new IOException("no space left on device");
    }
  }

  @Override
  public synchronized List<Long> list() throws IOException {
    requirePower();
    return new ArrayList<>(contents.keySet());
  }

  @Override
  public synchronized Segment create(long number) throws IOException {
    requireWritable();
    if (contents.putIfAbsent(number, new Content()) != null) {
      throw new IOException("there is a segment " + number);
    }
    return open(number);
  }

  @Override
  public synchronized Segment open(long number) throws IOException {
    requirePower();
    Content content = contents.get(number);
    if (content == null) {
      throw new IOException("no segment " + number);
    }
    return new MemorySegment(content);
  }

  @Override
  public synchronized void delete(long number) throws IOException {
    requireCuttable();
    contents.remove(number);
  }

  @Override
  public synchronized String setAside(long number) throws IOException {
    requireWritable();
    String where = "memory/damaged/" + number;
    kept.put(where, contents.get(number));
    return where;
  }

  @Override
  public synchronized void writeNote(String name, String text) throws IOException {
    requireWritable();
    notes.put(name, text);
  }

  @Override
  public synchronized Map<String, String> notes() {
    return Map.copyOf(notes);
  }

  /** Deletes a note, as people do. */
  public synchronized void deleteNotes() {
    notes.clear();
  }

  /** Sets the space that the other users of the disk leave. */
  public synchronized void setAvailableBytes(long bytes) {
    availableBytes = bytes;
  }

  @Override
  public synchronized long freeBytes() {
    return availableBytes - contents.values().stream().mapToLong(file -> file.forced.length).sum();
  }

  @Override
  public String name() {
    return "memory";
  }

  @Override
  public void close() {}

  private final class MemorySegment implements Segment {
    private final Content content;

    MemorySegment(Content content) {
      this.content = content;
    }

    @Override
    public long size() {
      synchronized (LossySegments.this) {
        return content.bytes.length;
      }
    }

    @Override
    public void append(List<ByteBuffer> buffers) throws IOException {
      synchronized (LossySegments.this) {
        awaitNotHanging();
        requirePower();
        for (ByteBuffer buffer : buffers) {
          bytesWritten += buffer.remaining();
          int at = content.bytes.length;
          content.bytes = Arrays.copyOf(content.bytes, at + buffer.remaining());
          buffer.get(content.bytes, at, buffer.remaining());
          requireWritable(); // a full disk takes a part
        }
      }
    }

    @Override
    public void force() throws IOException {
      synchronized (LossySegments.this) {
        requireWritable();
        if (failingForces) {
          throw new IOException("input/output error");
        }
        content.forced = content.bytes.clone();
      }
    }

    @Override
    public void truncate(long size) throws IOException {
      synchronized (LossySegments.this) {
        requireCuttable();
        onTruncate.run();
        content.bytes = Arrays.copyOf(content.bytes, (int) size);
        content.forced = content.bytes.clone();
      }
    }

    @Override
    public void read(long offset, ByteBuffer dst) throws IOException {
      synchronized (LossySegments.this) {
        requirePower();
        if (offset + dst.remaining() > content.bytes.length) {
          throw new EOFException();
        }
        if (offset < content.unreadableTo && content.unreadableFrom < offset + dst.remaining()) {
          throw new IOException("input/output error");
        }
        bytesRead += dst.remaining();
        dst.put(content.bytes, (int) offset, dst.remaining());
      }
    }

    @Override
    public void close() {}
  }
}
