package io.curvefs.client.control.warmup;

import com.fasterxml.jackson.annotation.JsonCreator;
import com.fasterxml.jackson.annotation.JsonValue;
import io.curvefs.cache.PersistentCacheTier;
import java.util.LinkedHashMap;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/**
 * The parameters of a warmup job, apart from its paths.
 *
 * @param title the label in job listings: the first path, or the name of the list file
 * @param threads the number of threads that transfer blocks, 1 to {@link #THREADS_MAX}
 * @param bytesPerSecond the transfer rate limit; 0 for none
 * @param pin whether to keep the blocks until they are explicitly evicted
 * @param force whether to start even if the data does not fit
 * @param windowBytes the maximum distance to prefetch ahead of a reader that follows the list's
 *     order, evicting files once they are read; 0 if the order is irrelevant
 * @param optionalTier memcached, if a job for the disk also fills it where the mount has it. Its
 *     problems cause only warnings.
 * @param subtree the directory to which the job is confined; null for the whole mount
 * @param mountPoint the job's root as the submitting command sees it; null unless that command
 *     serves {@code HostLookups}
 * @param autoThreads whether the mount is to replace {@code threads} with its own default, because
 *     the command may be confined to fewer cores.
 */
public record WarmupJobRequest(
    WarmupJobKind kind,
    String title,
    WarmupTierSelection storage,
    int threads,
    long bytesPerSecond,
    boolean pin,
    boolean force,
    WarmupShare share,
    long windowBytes,
    @Nullable PersistentCacheTier optionalTier,
    @Nullable WarmupSubtree subtree,
    @Nullable String mountPoint,
    @Nullable Boolean autoThreads) {
  public static final int THREADS_MAX = 1024;
  public static final int THREADS_DEFAULT = threadsFor(Runtime.getRuntime().availableProcessors());

  /** Maximum length of a title, in characters. */
  public static final int TITLE_MAX = 200;

  public WarmupJobRequest {
    if (threads < 1 || threads > THREADS_MAX) {
      throw new IllegalArgumentException(
          "option --threads must be 1 to " + THREADS_MAX + ", not " + threads);
    }
    if (bytesPerSecond < 0 || windowBytes < 0) {
      throw new IllegalArgumentException("sizes must not be negative");
    }
    if (windowBytes > 0 && (pin || share.hosts() > 1 || storage != WarmupTierSelection.DISK)) {
      throw new IllegalArgumentException(
          "option --order uses the disk cache of one host and evicts files after they are"
              + " read: it cannot be combined with --pin, --distribute or another --storage");
    }
    if (pin && !storage.tiers().contains(PersistentCacheTier.DISK)) {
      throw new IllegalArgumentException(
          "option --pin requires the disk cache: memcached cannot pin data");
    }
    if (optionalTier != null
        && (optionalTier != PersistentCacheTier.MEMCACHED
            || storage != WarmupTierSelection.DISK
            || windowBytes > 0)) {
      throw new IllegalArgumentException(
          "only memcached can be optional, in an unordered job for the disk");
    }
    if (mountPoint != null) {
      WarmupSubtree.requireMountPoint(mountPoint);
    }
    title = title.length() <= TITLE_MAX ? title : title.substring(0, TITLE_MAX);
  }

  /** Creates a request whose paths start at the mount's root. */
  public WarmupJobRequest(
      WarmupJobKind kind,
      String title,
      WarmupTierSelection storage,
      int threads,
      long bytesPerSecond,
      boolean pin,
      boolean force,
      WarmupShare share,
      long windowBytes) {
    this(
        kind,
        title,
        storage,
        threads,
        bytesPerSecond,
        pin,
        force,
        share,
        windowBytes,
        null,
        null,
        null,
        null);
  }

  /** The default for a host. At a latency of 30 ms, 1024 threads fetch 34,000 files a second. */
  public static int threadsFor(int cores) {
    return Math.max(128, Math.min(THREADS_MAX, 8 * cores));
  }

  /** Returns the request for a user who has named no number of threads. */
  public WarmupJobRequest withAutoThreads() {
    return with(optionalTier, threads, true, subtree, mountPoint);
  }

  /** Returns the request with which this mount runs the job. */
  public WarmupJobRequest withResolvedThreads() {
    return with(
        optionalTier,
        Boolean.TRUE.equals(autoThreads) ? THREADS_DEFAULT : threads,
        null,
        subtree,
        mountPoint);
  }

  public WarmupJobRequest withSubtree(@Nullable WarmupSubtree directory) {
    return with(optionalTier, threads, autoThreads, directory, mountPoint);
  }

  public WarmupJobRequest withMountPoint(String point) {
    return with(optionalTier, threads, autoThreads, subtree, point);
  }

  private WarmupJobRequest with(
      @Nullable PersistentCacheTier optional,
      int count,
      @Nullable Boolean auto,
      @Nullable WarmupSubtree directory,
      @Nullable String point) {
    return new WarmupJobRequest(
        kind,
        title,
        storage,
        count,
        bytesPerSecond,
        pin,
        force,
        share,
        windowBytes,
        optional,
        directory,
        point,
        auto);
  }

  /** Returns the request for a user who has named no tier, which also fills memcached if it can. */
  public WarmupJobRequest withDefaultTiers() {
    return storage != WarmupTierSelection.DISK || windowBytes > 0
        ? this
        : with(PersistentCacheTier.MEMCACHED, threads, autoThreads, subtree, mountPoint);
  }

  /** Returns the request of a job whose pins were released. */
  public WarmupJobRequest withoutPin() {
    return new WarmupJobRequest(
        kind,
        title,
        storage,
        threads,
        bytesPerSecond,
        false,
        force,
        share,
        windowBytes,
        optionalTier,
        subtree,
        mountPoint,
        autoThreads);
  }

  /** Creates a request with default options. */
  public static WarmupJobRequest of(WarmupJobKind kind, String title, WarmupTierSelection storage) {
    return new WarmupJobRequest(
        kind, title, storage, THREADS_DEFAULT, 0, false, false, WarmupShare.ALL, 0);
  }

  /** Returns the form in which the request is sent and saved. */
  @JsonValue
  Map<String, Object> toJson() {
    Map<String, Object> json = new LinkedHashMap<>();
    json.put("kind", kind.name());
    json.put("title", title);
    json.put("storage", storage.name());
    json.put("threads", threads);
    json.put("bytesPerSecond", bytesPerSecond);
    json.put("pin", pin);
    json.put("force", force);
    json.put("share", share.toJson());
    json.put("windowBytes", windowBytes);
    if (optionalTier != null) {
      json.put("optional_tier", optionalTier.name());
    }
    if (subtree != null) {
      json.put("subtree", subtree.toJson());
    }
    if (mountPoint != null) {
      json.put("mount_point", mountPoint);
    }
    if (autoThreads != null) {
      json.put("auto_threads", autoThreads);
    }
    return json;
  }

  @JsonCreator(mode = JsonCreator.Mode.DELEGATING)
  static WarmupJobRequest fromJson(Map<?, ?> values) {
    JsonFields json = new JsonFields(values);
    return new WarmupJobRequest(
        json.constant("kind", WarmupJobKind.class),
        json.text("title"),
        json.constant("storage", WarmupTierSelection.class),
        json.intValue("threads"),
        json.longValue("bytesPerSecond"),
        json.flag("pin"),
        json.flag("force"),
        WarmupShare.fromJson(json.object("share")),
        json.longValue("windowBytes"),
        json.optional("optional_tier", name -> json.constant(name, PersistentCacheTier.class)),
        json.optional("subtree", name -> WarmupSubtree.fromJson(json.object(name))),
        json.find("mount_point", String.class),
        json.find("auto_threads", Boolean.class));
  }
}
