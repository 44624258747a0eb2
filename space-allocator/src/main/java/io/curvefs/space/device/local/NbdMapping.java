package io.curvefs.space.device.local;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;

/**
 * Properties of a block device that a local process serves through the kernel's NBD client
 * (/dev/nbdN), or that is layered on such a device.
 *
 * <p>curve-nbd maps CurveBS volumes this way. Its client tracks discarded ranges in its own memory
 * and frees a 1 GiB segment once all of it has been discarded, including data that other hosts have
 * written there since. Discards must therefore be disabled on a volume that hosts share.
 *
 * @param mayDiscard whether discards are safe on the device
 * @param isExclusive whether curve-nbd is known to run without {@code --no-exclusive}. It then
 *     caches unallocated chunks as zeros, and nothing keeps other hosts from writing to them
 * @param resendNanos the earliest time after which the kernel sends a request again on another
 *     connection. NBD cannot cancel the first copy
 */
record NbdMapping(boolean mayDiscard, boolean isExclusive, long resendNanos) {
  /** No known restrictions. */
  static final NbdMapping NONE = new NbdMapping(true, false, Long.MAX_VALUE);

  /** The default of the block layer. */
  private static final Duration KERNEL_TIMEOUT = Duration.ofSeconds(30);

  /** A timeout can expire this much too early. */
  private static final Duration KERNEL_TICK_MAX = Duration.ofMillis(10);

  private static final String CURVE_NBD = "curve-nbd";

  /**
   * The initial PID namespace, in which the kernel reports process ids. Its inode number is fixed.
   */
  private static final String INITIAL_PID_NAMESPACE = "pid:[4026531836]";

  /**
   * Maximum depth of stacked devices, such as partitions and logical volumes. Real setups use
   * fewer.
   */
  private static final int LAYERS_MAX = 8;

  /**
   * Looks up a device in sysfs.
   *
   * @param root the directory that contains /sys and /proc
   * @param node the device's node in /dev
   */
  static NbdMapping of(Path root, Path node) {
    try {
      long number = (Long) Files.getAttribute(node, "unix:rdev");
      long major = (number >>> 8 & 0xfff) | (number >>> 32 & ~0xfffL);
      long minor = (number & 0xff) | (number >>> 12 & 0xffffff00L);
      Path device = root.resolve("sys/dev/block/" + major + ":" + minor).toRealPath();
      return of(root, device, LAYERS_MAX);
    } catch (IOException | NumberFormatException e) {
      return NONE; // sysfs is missing or has an unknown layout
    }
  }

  private static NbdMapping of(Path root, Path device, int layersMax) throws IOException {
    for (Path one : List.of(device, device.resolve(".."))) { // a partition's parent is its disk
      if (Files.exists(one.resolve("pid"))) {
        return ofNbdDevice(root, one);
      }
    }
    NbdMapping all = NONE;
    if (layersMax > 0 && Files.isDirectory(device.resolve("slaves"))) {
      try (DirectoryStream<Path> below = Files.newDirectoryStream(device.resolve("slaves"))) {
        for (Path one : below) {
          all = all.and(of(root, one.toRealPath(), layersMax - 1));
        }
      }
    }
    return all;
  }

  private NbdMapping and(NbdMapping other) {
    return new NbdMapping(
        mayDiscard && other.mayDiscard,
        isExclusive || other.isExclusive,
        Math.min(resendNanos, other.resendNanos));
  }

  private static NbdMapping ofNbdDevice(Path root, Path device) throws IOException {
    Duration timeout = kernelTimeout(device);
    long resendNanos =
        (timeout.isZero() ? KERNEL_TIMEOUT : timeout).minus(KERNEL_TICK_MAX).toNanos();
    Path namespace = root.resolve("proc/self/ns/pid");
    if (!Files.readSymbolicLink(namespace).toString().equals(INITIAL_PID_NAMESPACE)) {
      // In a container, the pid refers to another process or to none, so assume that it may be
      // curve-nbd.
      return new NbdMapping(false, false, resendNanos);
    }
    String process = Files.readString(device.resolve("pid")).strip();
    Path commandLine = root.resolve("proc/" + process + "/cmdline");
    List<String> command =
        Files.exists(commandLine)
            ? List.of(Files.readString(commandLine, StandardCharsets.ISO_8859_1).split("\0"))
            : List.of(); // for example nbd-client, which exits after setup
    return isCurve(command)
        ? new NbdMapping(false, !command.contains("--no-exclusive"), resendNanos)
        : new NbdMapping(true, false, resendNanos);
  }

  private static boolean isCurve(List<String> command) {
    return !command.isEmpty()
        && command.get(0).substring(command.get(0).lastIndexOf('/') + 1).equals(CURVE_NBD);
  }

  /** Returns the kernel's I/O timeout for the device; zero if this kernel does not report it. */
  private static Duration kernelTimeout(Path device) throws IOException {
    Path file = device.resolve("queue/io_timeout");
    return Files.exists(file)
        ? Duration.ofMillis(Long.parseLong(Files.readString(file).strip()))
        : Duration.ZERO;
  }
}
