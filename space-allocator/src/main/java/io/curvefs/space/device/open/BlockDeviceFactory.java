package io.curvefs.space.device.open;

import io.curvefs.space.device.BlockDevice;
import io.curvefs.space.device.DeviceOptions;
import io.curvefs.space.device.identity.IdentityCheckedDevice;
import io.curvefs.space.device.iscsi.IscsiAddress;
import io.curvefs.space.device.iscsi.IscsiConnector;
import io.curvefs.space.device.local.LocalDevice;
import io.curvefs.space.device.local.LocalDevice.CacheMode;
import io.curvefs.space.device.nbd.NbdAddress;
import io.curvefs.space.device.nbd.NbdConnector;
import io.curvefs.space.device.remote.RemoteDevice;
import java.io.IOException;
import java.net.URI;
import java.net.URISyntaxException;
import java.nio.file.Path;
import java.util.regex.Pattern;

/** Opens volumes by URI. */
public final class BlockDeviceFactory {
  /** The supported URI forms, for messages and help. */
  public static final String FORMS =
      "file:///path, block:///dev/name, nbd://host:port/export,"
          + " nbd+unix:///export?socket=/path, iscsi://[user%password@]host[:port]/target/lun";

  /** A suffix for any URI form that disables discards. */
  private static final Pattern NO_DISCARD = Pattern.compile("[?&]nodiscard$");

  /**
   * The minimum device size. The headers occupy the first MiB, so a volume must be larger than
   * that.
   */
  public static final long BYTES_MIN = 2 << 20;

  private BlockDeviceFactory() {}

  /**
   * Opens a device for reading and writing. The caller must close it.
   *
   * <ul>
   *   <li>{@code file:///path}: an existing plain file, through this host's page cache if it is on
   *       a local file system. {@code ?direct} always bypasses the cache.
   *   <li>{@code block:///dev/name}: a block device of this host, bypassing the page cache.
   *   <li>{@code nbd://host[:port]/export}, {@code nbd+unix:///export?socket=/path}: through
   *       libnbd.
   *   <li>{@code iscsi://[user%password@]host[:port]/target/lun}: through libiscsi.
   * </ul>
   *
   * <p>The suffix {@code ?nodiscard} ({@code &nodiscard} after another option) makes {@link
   * BlockDevice#discard} a no-op.
   *
   * <p>{@link DeviceOptions#verifier} verifies the device before any other use, on each new
   * connection, after failures, and after idle periods.
   *
   * @throws IOException if the device cannot be opened; the message names the fix
   * @throws IllegalArgumentException if the text is not a supported URI
   */
  public static BlockDevice open(String text, DeviceOptions options) throws IOException {
    String plain = NO_DISCARD.matcher(text).replaceFirst("");
    BlockDevice device =
        plain.equals(text)
            ? openAny(text, text, options)
            : openAny(text, plain, options.withoutDiscards());
    if (device.size() < BYTES_MIN) {
      device.close();
      if (device.size() == 0 && text.startsWith("block:")) {
        throw new IOException(
            device.name()
                + " has size 0: nothing is mapped there. Map the volume on this host first;"
                + " 'lsblk' lists its block devices.");
      }
      throw new IOException(
          "%s is too small for a volume: %s bytes, and at least %s are needed. Enlarge it first."
              .formatted(device.name(), device.size(), BYTES_MIN));
    }
    return device;
  }

  /**
   * Opens a device with the driver for its scheme.
   *
   * @param name the name of a local device, for messages
   * @param text the URI without the options that are common to all devices
   */
  private static BlockDevice openAny(String name, String text, DeviceOptions options)
      throws IOException {
    if (text.startsWith("iscsi:")) {
      // The user%password syntax is not a valid URI.
      IscsiAddress address = IscsiAddress.parse(text);
      return new RemoteDevice(new IscsiConnector(address), options);
    }
    URI uri = parse(text);
    String scheme = uri.getScheme() == null ? "" : uri.getScheme();
    return switch (scheme) {
      case "file" ->
          IdentityCheckedDevice.of(
              LocalDevice.file(name, path(uri), caching(uri), options), options);
      case "block" ->
          IdentityCheckedDevice.of(LocalDevice.block(name, blockPath(uri), options), options);
      case "nbd", "nbd+unix" ->
          new RemoteDevice(new NbdConnector(text, NbdAddress.parse(uri)), options);
      default ->
          throw new IllegalArgumentException(
              "'" + text + "' is not a supported volume URI. It must be one of: " + FORMS);
    };
  }

  private static URI parse(String text) {
    try {
      URI uri = new URI(text);
      if (uri.getRawFragment() != null) {
        throw new IllegalArgumentException("'" + text + "': write '#' in a name as %23");
      }
      return uri;
    } catch (URISyntaxException e) {
      throw new IllegalArgumentException(
          "'" + text + "' is not a valid URI (" + e.getReason() + "). It must be one of: " + FORMS,
          e);
    }
  }

  private static Path path(URI uri) {
    String path = uri.getPath();
    if (path == null || !path.startsWith("/") || uri.getAuthority() != null) {
      throw new IllegalArgumentException(
          uri + " needs an absolute path: " + uri.getScheme() + ":///path");
    }
    return Path.of(path);
  }

  /**
   * Block devices always use direct I/O; {@code ?direct} is accepted for backward compatibility.
   */
  private static Path blockPath(URI uri) {
    if (uri.getQuery() != null && !uri.getQuery().equals("direct")) {
      throw new IllegalArgumentException(
          uri + ": a block device takes '?nodiscard' and nothing else");
    }
    return path(uri);
  }

  private static CacheMode caching(URI uri) {
    String query = uri.getQuery();
    if (query == null) {
      return CacheMode.safeFor(path(uri));
    }
    if (query.equals("direct")) {
      return CacheMode.DIRECT;
    }
    throw new IllegalArgumentException(
        uri + ": a file takes '?direct', '?nodiscard' or '?direct&nodiscard', and nothing else");
  }
}
