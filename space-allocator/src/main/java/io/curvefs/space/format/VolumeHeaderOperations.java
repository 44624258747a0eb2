package io.curvefs.space.format;

import io.curvefs.space.device.BlockDevice;
import io.curvefs.space.device.DeviceVerifier;
import io.curvefs.space.device.ReadableDevice;
import io.curvefs.space.format.VolumeRejectedException.Reason;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.Optional;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Formats devices as volumes and verifies their identity. The first MiB of a volume holds two
 * copies of its header, at offsets 0 and 512 KiB, each followed by the reuse records.
 */
public final class VolumeHeaderOperations {
  /** Number of bytes at the start of a volume that hold no file data. */
  public static final int RESERVED_BYTES = 1 << 20;

  private static final Logger LOG = LoggerFactory.getLogger(VolumeHeaderOperations.class);

  private static final String REMEDY =
      ". It was not modified. Check that this is the right device and that the address"
          + " leads to it.";

  /** Whether formatting may overwrite existing data. */
  public enum OverwriteMode {
    /** The device must appear unused. */
    REFUSED,
    /** Any existing data is overwritten. */
    FORCED
  }

  private VolumeHeaderOperations() {}

  /**
   * Formats a device as a volume. After a crash during this call, the device is formatted,
   * unchanged, or rejected as damaged, in which case it must be formatted by force.
   *
   * @param header the header to write; its size must not exceed the device's, and its generation
   *     may be increased
   * @return the header as written
   * @throws VolumeRejectedException if the device is in use
   */
  public static VolumeHeader format(
      BlockDevice device, VolumeHeader header, OverwriteMode overwrite) throws IOException {
    if (device.size() < header.deviceBytes() || header.deviceBytes() < 2 * RESERVED_BYTES) {
      throw new VolumeRejectedException(
          Reason.TOO_SMALL,
          device.name()
              + " is too small for a volume: it has "
              + device.size()
              + " bytes. Enlarge it first.");
    }
    VolumeHeaderCopies copies = VolumeHeaderCopies.read(device);
    VolumeHeader before = copies.newest();
    if (overwrite == OverwriteMode.REFUSED) {
      requireUnused(device, copies, before);
    }
    // Use a higher generation than any existing copy, so that the valid copy is unambiguous after a
    // crash.
    long newer = before == null ? 0 : before.generation() + 1;
    VolumeHeader written = header.withGeneration(Math.max(header.generation(), newer));
    VolumeHeaderCopies.write(device, written);
    return written;
  }

  private static void requireUnused(
      BlockDevice device, VolumeHeaderCopies copies, @Nullable VolumeHeader before)
      throws IOException {
    if (before != null) {
      throw new VolumeRejectedException(
          Reason.ALREADY_FORMATTED,
          ("%s is volume %s of file system %s since %s. If that file system is gone,"
                  + " format it with --force; its data will be lost.")
              .formatted(device.name(), before.number(), before.fileSystem(), before.created()));
    }
    if (!copies.bothBlank() || !blank(device)) {
      throw new VolumeRejectedException(
          Reason.LOOKS_USED,
          device.name()
              + " looks used: its first MiB is not all zeros. If nothing on it is needed, format it"
              + " with --force.");
    }
  }

  private static boolean blank(BlockDevice device) throws IOException {
    ByteBuffer beginning = ByteBuffer.allocateDirect(RESERVED_BYTES);
    device.read(beginning, 0);
    return VolumeHeaderCodec.isZero(beginning);
  }

  /**
   * Zeroes the first MiB, so that the device appears unused. Idempotent. After a crash during this
   * call, the device may appear damaged and must be wiped again.
   */
  public static void wipe(BlockDevice device) throws IOException {
    long epoch = device.epoch();
    device.write(ByteBuffer.allocateDirect(RESERVED_BYTES), 0);
    device.flushSince(epoch);
  }

  /** Reads a device's volume header, if it has one. Does not modify the device. */
  public static Optional<VolumeHeader> readHeader(BlockDevice device) throws IOException {
    return Optional.ofNullable(VolumeHeaderCopies.read(device).newest());
  }

  /**
   * Returns a verifier that identifies one volume by its header. The size is ignored, because the
   * volume may have been expanded since this host opened it.
   */
  public static DeviceVerifier verifierFor(VolumeIdentity expected) {
    return device -> verifyIdentity(device, VolumeHeaderCopies.read(device), expected);
  }

  /**
   * Verifies that a device is the expected volume, and repairs a damaged or outdated header copy.
   * Idempotent, and safe to run on several hosts concurrently.
   *
   * @throws VolumeRejectedException if it is not the expected volume
   */
  public static VolumeHeader check(BlockDevice device, VolumeIdentity expected) throws IOException {
    VolumeHeaderCopies copies = VolumeHeaderCopies.read(device);
    VolumeHeader header = verifyIdentity(device, copies, expected);
    if (device.size() < header.deviceBytes()) {
      throw new VolumeRejectedException(
          Reason.SHRUNK,
          ("%s has %s bytes, but its header says %s. If it was expanded, this host does"
                  + " not see that yet: rescan the device here. If it has shrunk, restore its"
                  + " previous size; data past the end cannot be read.")
              .formatted(device.name(), device.size(), header.deviceBytes()));
    }
    if (copies.repair(device, header)) {
      LOG.warn(
          "{}: one of the two headers was damaged or outdated, and has been repaired",
          device.name());
    }
    return header;
  }

  private static VolumeHeader verifyIdentity(
      ReadableDevice device, VolumeHeaderCopies copies, VolumeIdentity expected)
      throws VolumeRejectedException {
    if (copies.newerVersion() > 0) {
      throw new VolumeRejectedException(
          Reason.NEWER_FORMAT,
          "%s has a header in format %s, but this version supports up to %s. Upgrade curvefs."
              .formatted(device.name(), copies.newerVersion(), VolumeHeaderCodec.VERSION));
    }
    VolumeHeader header = copies.newest();
    if (header == null) {
      throw noHeader(device, copies, expected);
    }
    if (!header.identity().equals(expected)) {
      throw new VolumeRejectedException(
          Reason.OTHER_VOLUME,
          device.name() + " is " + header.identity() + ", not " + expected + REMEDY);
    }
    return header;
  }

  private static VolumeRejectedException noHeader(
      ReadableDevice device, VolumeHeaderCopies copies, VolumeIdentity expected) {
    return copies.anyDamaged()
        ? new VolumeRejectedException(
            Reason.DAMAGED,
            device.name()
                + " should be "
                + expected
                + ", but both of its headers are damaged. Check whether something else writes to"
                + " the device; restore its first MiB from a backup.")
        : new VolumeRejectedException(
            Reason.NOT_FORMATTED,
            device.name() + " has no volume header, but should be " + expected + REMEDY);
  }

  /**
   * Whether two devices that have one volume's header are the same storage, and not copies. Raises
   * the header's generation on the first, and looks for that on the second.
   *
   * @throws VolumeRejectedException in the same cases as {@link #check}
   */
  public static boolean isSameStorage(BlockDevice one, BlockDevice other, VolumeIdentity expected)
      throws IOException {
    VolumeHeader header = check(one, expected);
    long generation = Math.max(header.generation(), check(other, expected).generation()) + 1;
    VolumeHeaderCopies.write(one, header.withGeneration(generation));
    return check(other, expected).generation() == generation;
  }

  /**
   * Updates the header to the device's current size. Idempotent; a crash leaves either the old or
   * the new size.
   *
   * @throws VolumeRejectedException in the same cases as {@link #check}
   */
  public static VolumeHeader grow(BlockDevice device, VolumeIdentity expected) throws IOException {
    long bytes = device.refreshSize();
    VolumeHeader header = check(device, expected);
    if (bytes == header.deviceBytes()) {
      return header;
    }
    VolumeHeader grown = header.grown(bytes);
    VolumeHeaderCopies.write(device, grown);
    return grown;
  }
}
