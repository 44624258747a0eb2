package io.curvefs.client.mount.options;

import io.curvefs.proto.WritebackMode;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.BiConsumer;
import java.util.stream.Collectors;

/** Lists the options that affect a mount's speed. Every user may read them. */
public final class EffectiveSettings {
  private EffectiveSettings() {}

  /** Returns the values by option name, with sizes in bytes and times in seconds. */
  public static Map<String, String> of(
      MountOptions options, MemoryBudget budget, boolean onVolumes) {
    Map<String, String> values = new TreeMap<>();
    BiConsumer<MountOptionDefinition<?>, Object> add =
        (option, value) -> values.put(option.name(), value.toString());
    DiskCacheOptions disk = options.diskCache();
    add.accept(
        MountOptionCatalog.CACHE_DIR,
        disk.directories().stream().map(Path::toString).collect(Collectors.joining(":")));
    add.accept(
        MountOptionCatalog.CACHE_SIZE, options.hasDiskCache(onVolumes) ? disk.bytesMax() : 0);
    add.accept(MountOptionCatalog.CACHE_FILES, disk.filesMax());
    add.accept(MountOptionCatalog.MEMORY_BUDGET, budget.totalBytes());
    add.accept(MountOptionCatalog.MEMORY_CACHE, budget.cacheBytes() + budget.readAheadBytes());
    add.accept(MountOptionCatalog.READ_AHEAD, budget.streamBytes());
    add.accept(MountOptionCatalog.WRITE_BUFFER, budget.writeBytes());
    add.accept(MountOptionCatalog.KNOWN_FILES, options.meta().knownFiles());
    add.accept(MountOptionCatalog.DOWNLOAD_LIMIT, options.downloadBytesPerSecond());
    add.accept(MountOptionCatalog.UPLOAD_LIMIT, options.uploadBytesPerSecond());
    add.accept(MountOptionCatalog.ATTR_TIMEOUT, seconds(options.meta().attributeTimeout()));
    add.accept(MountOptionCatalog.ENTRY_TIMEOUT, seconds(options.meta().entryTimeout()));
    add.accept(MountOptionCatalog.NEGATIVE_TIMEOUT, seconds(options.meta().negativeTimeout()));
    add.accept(MountOptionCatalog.OPEN_CACHE, seconds(options.meta().openCache()));
    add.accept(MountOptionCatalog.READ_ONLY, options.readOnly());
    add.accept(MountOptionCatalog.NO_OPEN, options.noOpen());
    add.accept(MountOptionCatalog.PASSTHROUGH, options.passthrough());
    WritebackMode writeback = options.writeback().mode();
    add.accept(MountOptionCatalog.WRITEBACK, writeback == WritebackMode.WRITEBACK_ALL);
    add.accept(MountOptionCatalog.ALLOW_WRITEBACK, writeback == WritebackMode.WRITEBACK_OPT_IN);
    add.accept(MountOptionCatalog.NO_MEMCACHED, !options.memcached());
    add.accept(MountOptionCatalog.NO_LEASES, !options.meta().leases());
    return values;
  }

  private static double seconds(Duration time) {
    return (double) time.toMillis() / 1000;
  }
}
