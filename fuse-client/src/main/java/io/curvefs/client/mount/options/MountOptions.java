package io.curvefs.client.mount.options;

import io.curvefs.client.meta.MetaOptions;
import io.curvefs.client.process.CurvefsHome;
import io.curvefs.objectstore.s3.SourcePolicy;
import io.curvefs.proto.WritebackMode;
import io.curvefs.runtime.auth.TokenSource;
import io.curvefs.runtime.rpc.HostPort;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/**
 * The parsed {@code -o} options of a mount, as defined in {@link MountOptionCatalog}.
 *
 * @param diskCache the options of the disk cache
 * @param memoryBudgetBytes the total buffer memory; this and the next three may be {@link #AUTO}
 * @param memoryCacheBytes the size limit of the memory cache
 * @param writeBufferBytes the limit on dirty data that is not yet in the object store
 * @param readAheadBytes the maximum read-ahead of a sequential read
 * @param readOnly whether changes are rejected
 * @param noOpen whether the kernel opens files for reading without sending open requests
 * @param passthrough whether the kernel directly reads files that are complete in the disk cache
 * @param subDirectory the directory to mount as the root; "/" for the whole file system
 * @param memcached whether to use the memcached cluster that the file system is bound to
 * @param writtenToMemcached whether blocks written by this mount are stored in memcached, in
 *     addition to blocks read
 * @param meta the metadata timeouts and cache settings
 * @param objectStoreMax the timeout for one object, including retries
 * @param startMax how long startup waits for the metaservers, and for the bucket or volumes
 * @param threads the number of threads that serve kernel requests
 * @param allowOther whether other users may access the mount
 * @param localLocks whether file locks apply only on this host
 * @param acls whether ACLs are enforced
 * @param writeback the options of the write-back journal
 * @param passed flags passed to the kernel
 * @param metrics the address of the Prometheus endpoint, or null for none
 * @param accessLog the file that logs one line per kernel request, or null for none
 * @param given the unparsed options, for use in messages
 */
public record MountOptions(
    DiskCacheOptions diskCache,
    long memoryBudgetBytes,
    long memoryCacheBytes,
    long writeBufferBytes,
    long readAheadBytes,
    boolean readOnly,
    boolean noOpen,
    boolean passthrough,
    String subDirectory,
    boolean memcached,
    boolean writtenToMemcached,
    MetaOptions meta,
    Duration objectStoreMax,
    Duration startMax,
    int threads,
    boolean allowOther,
    boolean localLocks,
    boolean acls,
    WritebackOptions writeback,
    List<String> passed,
    @Nullable HostPort metrics,
    @Nullable Path accessLog,
    Map<String, String> given) {
  /** A size that is derived from the host's memory, see {@link MemoryBudget}. */
  static final long AUTO = -1;

  private static final int PRIORITY_BOOST_MAX = 20;

  public MountOptions {
    passed = List.copyOf(passed);
    given = Map.copyOf(given);
    isOn(MountOptionCatalog.NO_RESTART, given); // rejects a value
    isOn(MountOptionCatalog.KEEP_UPDATEDB_CONF, given); // likewise
    sourcePolicy(given); // rejects an empty value
    MountOptionCatalog.SITE.valueIn(given); // likewise
    requireMinimum(MountOptionCatalog.MEMORY_LIMIT, given);
    requireMinimum(MountOptionCatalog.MEMORY_BUDGET, given);
    requireMinimum(MountOptionCatalog.UPLOAD_LIMIT, given);
    requireMinimum(MountOptionCatalog.DOWNLOAD_LIMIT, given);
    if (isTooSmall(writeBufferBytes, MountOptionCatalog.WRITE_BUFFER)
        || isTooSmall(memoryCacheBytes, MountOptionCatalog.MEMORY_CACHE)) {
      throw new IllegalArgumentException(
          "options write_buffer and memory_cache must be at least %s each"
              .formatted(MountOptionCatalog.MEMORY_CACHE.minimumText()));
    }
    int boost = MountOptionCatalog.PRIORITY_BOOST.valueIn(given);
    if (boost < 0 || boost > PRIORITY_BOOST_MAX) {
      throw new IllegalArgumentException(
          "option priority_boost must be 0 to " + PRIORITY_BOOST_MAX + ", not " + boost);
    }
    if (objectStoreMax.isZero()) {
      throw new IllegalArgumentException("option s3_timeout must be more than 0 seconds");
    }
    if (readOnly && writeback.enabled()) {
      throw new IllegalArgumentException(
          "options ro and %s are mutually exclusive"
              .formatted(WritebackOptions.optionOf(writeback.mode())));
    }
    if (noOpen && !readOnly) {
      throw new IllegalArgumentException("option no_open needs option ro");
    }
    if (passthrough && (noOpen || diskCache.bytesMax() == 0)) {
      throw new IllegalArgumentException(
          "option passthrough needs a disk cache, and cannot be combined with no_open");
    }
    if (!subDirectory.startsWith("/")) {
      throw new IllegalArgumentException("option subdir must begin with '/': " + subDirectory);
    }
  }

  /**
   * Parses the argument of {@code -o}.
   *
   * @param text comma-separated options; empty for all defaults
   * @param privileged whether the mounting user is root, who may allow access by other users
   * @param home the mounting user's home directory, for the default cache location
   * @throws IllegalArgumentException if an option is unknown or invalid; the message names it
   */
  public static MountOptions parse(String text, boolean privileged, Path home) {
    Map<String, String> given = new TreeMap<>();
    List<String> passed = new ArrayList<>();
    for (String option : text.split(",", -1)) {
      int equals = option.indexOf('=');
      String name = equals < 0 ? option : option.substring(0, equals);
      if (GenericMountOptions.ACCESS_TIMES.contains(option)) {
        given.put(option, "");
      }
      if (GenericMountOptions.PASSED.contains(option)) {
        passed.add(option);
      } else if (!option.isEmpty() && !GenericMountOptions.isHandledExternally(name)) {
        given.put(name, equals < 0 ? "" : option.substring(equals + 1));
      }
    }
    if (isOn(MountOptionCatalog.IMMUTABLE, given)) {
      addImmutableDefaults(given);
    }
    DiskCacheOptions diskCache = DiskCacheOptions.from(given, cacheDefault(privileged, home));
    MountOptions options =
        new MountOptions(
            diskCache,
            sizeOrAuto(MountOptionCatalog.MEMORY_BUDGET, given),
            sizeOrAuto(MountOptionCatalog.MEMORY_CACHE, given),
            sizeOrAuto(MountOptionCatalog.WRITE_BUFFER, given),
            sizeOrAuto(MountOptionCatalog.READ_AHEAD, given),
            isOn(MountOptionCatalog.READ_ONLY, given),
            isOn(MountOptionCatalog.NO_OPEN, given),
            isOn(MountOptionCatalog.PASSTHROUGH, given),
            MountOptionCatalog.SUBDIR.valueIn(given),
            !isOn(MountOptionCatalog.NO_MEMCACHED, given),
            MountOptionCatalog.MEMCACHED_POPULATE.valueIn(
                given, MountOptionCatalog.SITE.isSetIn(given) ? "all" : "read"),
            new MetaOptions(
                MountOptionCatalog.ATTR_TIMEOUT.valueIn(given),
                MountOptionCatalog.ENTRY_TIMEOUT.valueIn(given),
                MountOptionCatalog.NEGATIVE_TIMEOUT.valueIn(given),
                MountOptionCatalog.OPEN_CACHE.valueIn(given),
                MountOptionCatalog.META_TIMEOUT.valueIn(given),
                MountOptionCatalog.KNOWN_FILES.valueIn(given, HeapDefaults.knownFiles()),
                !isOn(MountOptionCatalog.NO_LEASES, given),
                tokens(given)),
            MountOptionCatalog.S3_TIMEOUT.valueIn(given),
            MountOptionCatalog.MOUNT_WAIT.valueIn(given),
            MountOptionCatalog.THREADS.valueIn(given),
            allowOther(given, privileged),
            isOn(MountOptionCatalog.LOCAL_LOCKS, given),
            !isOn(MountOptionCatalog.NO_ACL, given),
            WritebackOptions.from(
                given, diskCache.directories(), CurvefsHome.stateDirectory(privileged, home)),
            passed,
            MountOptionCatalog.METRICS.isSetIn(given)
                ? MountOptionCatalog.METRICS.valueIn(given)
                : null,
            MountOptionCatalog.ACCESS_LOG.isSetIn(given)
                ? MountOptionCatalog.ACCESS_LOG.valueIn(given)
                : null,
            given);
    for (String name : given.keySet()) {
      if (!MountOptionCatalog.isKnown(name) && !GenericMountOptions.ACCESS_TIMES.contains(name)) {
        throw new IllegalArgumentException(
            "unknown mount option '" + name + "': see 'mount.curvefs --help'");
      }
    }
    return options;
  }

  private static @Nullable TokenSource tokens(Map<String, String> given) {
    boolean allowsNoAuth = isOn(MountOptionCatalog.NO_AUTH, given);
    if (MountOptionCatalog.TOKEN_FILE.isSetIn(given)) {
      return TokenSource.of(MountOptionCatalog.TOKEN_FILE.valueIn(given))
          .allowingNoAuth(allowsNoAuth);
    }
    return allowsNoAuth ? TokenSource.of(null).allowingNoAuth(true) : null;
  }

  private static Path cacheDefault(boolean privileged, Path home) {
    return privileged ? Path.of("/var/cache/curvefs") : home.resolve(".cache/curvefs");
  }

  /**
   * Returns the write-back options that a user other than root gets with another home directory.
   */
  public WritebackOptions writebackWithHome(Path home) {
    List<Path> cache = DiskCacheOptions.from(given, cacheDefault(false, home)).directories();
    return WritebackOptions.from(given, cache, CurvefsHome.stateDirectory(false, home));
  }

  /** {@code rw} does not override these, because mount(8) passes it whenever it sees no ro. */
  private static void addImmutableDefaults(Map<String, String> given) {
    WritebackMode writeback = WritebackOptions.modeIn(given);
    if (writeback != WritebackMode.WRITEBACK_NONE) {
      throw new IllegalArgumentException(
          "options immutable and %s are mutually exclusive"
              .formatted(WritebackOptions.optionOf(writeback)));
    }
    given.putIfAbsent(MountOptionCatalog.READ_ONLY.name(), "");
    for (MountOptionDefinition<Duration> timeout :
        List.of(
            MountOptionCatalog.ATTR_TIMEOUT,
            MountOptionCatalog.ENTRY_TIMEOUT,
            MountOptionCatalog.OPEN_CACHE)) {
      given.putIfAbsent(timeout.name(), MountOptionCatalog.IMMUTABLE_SECONDS);
    }
  }

  /** Whether mount.curvefs is to run the mount under a supervisor. */
  public boolean restarts() {
    return !isOn(MountOptionCatalog.NO_RESTART, given);
  }

  /** Returns the name of the mount's site, or null if it has none. */
  public @Nullable String site() {
    return given.get(MountOptionCatalog.SITE.name());
  }

  /** Whether the kernel is to allow id-mapped mounts. */
  public boolean idmap() {
    return isOn(MountOptionCatalog.IDMAP, given);
  }

  /** Returns by how much the request threads lower their nice value. */
  public int priorityBoost() {
    return MountOptionCatalog.PRIORITY_BOOST.valueIn(given);
  }

  /** Whether the configuration of updatedb(8) must stay unchanged. */
  public boolean keepsUpdatedbConf() {
    return isOn(MountOptionCatalog.KEEP_UPDATEDB_CONF, given);
  }

  /** Whether reads update access times. Of atime and noatime, the last one counts. */
  public boolean updatesAccessTimes() {
    return passed.lastIndexOf("noatime") <= passed.lastIndexOf("atime");
  }

  /** Whether listings include snapshot directories. */
  public boolean listsSnapshots() {
    return isOn(MountOptionCatalog.LIST_SNAPSHOTS, given);
  }

  /** Whether every close releases fcntl(2) locks, even if the file had none when it was opened. */
  public boolean strictLocks() {
    return isOn(MountOptionCatalog.STRICT_LOCKS, given);
  }

  /** Returns which import sources the mount may contact. */
  public SourcePolicy sourcePolicy() {
    return sourcePolicy(given);
  }

  private static SourcePolicy sourcePolicy(Map<String, String> given) {
    return new SourcePolicy(
        MountOptionCatalog.SOURCE_TOKENS.valueIn(given),
        MountOptionCatalog.SOURCE_PROFILES.valueIn(given),
        MountOptionCatalog.SOURCE_ENDPOINTS.valueIn(given));
  }

  /** Returns the upload limit, or 0 if there is none. */
  public long uploadBytesPerSecond() {
    return MountOptionCatalog.UPLOAD_LIMIT.valueIn(given, "0");
  }

  /** Returns the download limit, or 0 if there is none. */
  public long downloadBytesPerSecond() {
    return MountOptionCatalog.DOWNLOAD_LIMIT.valueIn(given, "0");
  }

  /** Returns the limit for the whole process, or {@link Long#MAX_VALUE} if there is none. */
  long memoryLimitBytes() {
    long bytes = sizeOrAuto(MountOptionCatalog.MEMORY_LIMIT, given);
    return bytes == AUTO ? Long.MAX_VALUE : bytes;
  }

  private static void requireMinimum(
      MountOptionDefinition<Long> option, Map<String, String> given) {
    if (isTooSmall(sizeOrAuto(option, given), option)) {
      throw new IllegalArgumentException(
          "option " + option.name() + " must be at least " + option.minimumText());
    }
  }

  private static long sizeOrAuto(MountOptionDefinition<Long> option, Map<String, String> given) {
    return option.isSetIn(given) ? option.valueIn(given) : AUTO;
  }

  private static boolean isTooSmall(long bytes, MountOptionDefinition<Long> option) {
    return bytes != AUTO && bytes < option.minimumValue();
  }

  static boolean isOn(MountOptionDefinition<Boolean> option, Map<String, String> given) {
    return option.isSetIn(given) && option.valueIn(given);
  }

  /**
   * Whether other users may access the mount. The default is true for root's mounts, where file
   * permissions control access.
   */
  private static boolean allowOther(Map<String, String> given, boolean privileged) {
    boolean allowed = isOn(MountOptionCatalog.ALLOW_OTHER, given);
    boolean denied = isOn(MountOptionCatalog.NO_ALLOW_OTHER, given);
    if (allowed && denied) {
      throw new IllegalArgumentException(
          "options allow_other and noallow_other are mutually exclusive");
    }
    return allowed || (privileged && !denied);
  }

  /** Whether the user has set {@code memory_cache}. */
  public boolean hasMemoryCacheSize() {
    return memoryCacheBytes != AUTO;
  }

  /** A volume can be faster than the cache disk, so a mount of volumes must name the directory. */
  public boolean hasDiskCache(boolean onVolumes) {
    return diskCache.bytesMax() > 0 && (!onVolumes || MountOptionCatalog.CACHE_DIR.isSetIn(given));
  }
}
