package io.curvefs.client.mount;

import io.curvefs.cache.page.PagePool;
import io.curvefs.client.accesslog.AccessLog;
import io.curvefs.client.activity.ActivitySampler;
import io.curvefs.client.activity.JobAccounting;
import io.curvefs.client.activity.JobLoadReporter;
import io.curvefs.client.activity.MountTroubleTracker;
import io.curvefs.client.control.MountSourceAddress;
import io.curvefs.client.control.MountTable;
import io.curvefs.client.file.DirtyMemoryLimiter;
import io.curvefs.client.file.FileIoProvider;
import io.curvefs.client.file.UploadBacklog;
import io.curvefs.client.file.WriteBackBacklogStats;
import io.curvefs.client.fuse.jnr.FuseOptions;
import io.curvefs.client.fuse.jnr.JnrFuseMount;
import io.curvefs.client.fuse.jnr.KernelNotifier;
import io.curvefs.client.job.JobBudget;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.mount.options.EffectiveSettings;
import io.curvefs.client.mount.options.MemoryBudget;
import io.curvefs.client.mount.options.MountOptions;
import io.curvefs.client.mount.options.OptionWarnings;
import io.curvefs.client.pagecache.PageCache;
import io.curvefs.client.state.MountState;
import io.curvefs.client.tree.control.CallerMounts;
import io.curvefs.client.tree.control.TreeJobs;
import io.curvefs.client.vfs.Vfs;
import io.curvefs.client.vfs.VfsOptions;
import io.curvefs.id.InodeId;
import io.curvefs.objectstore.s3.S3ConnectionLimits;
import io.curvefs.objectstore.s3.S3SettingsFiles;
import io.curvefs.proto.FileSystem;
import io.curvefs.runtime.auth.TokenSource;
import io.curvefs.runtime.metrics.MeterValues;
import io.curvefs.runtime.metrics.MetricsEndpoint;
import io.curvefs.runtime.metrics.ProcessLabels;
import io.curvefs.runtime.metrics.UsableMemory;
import io.curvefs.runtime.rpc.HostPort;
import io.curvefs.runtime.time.WallClock;
import io.micrometer.prometheusmetrics.PrometheusMeterRegistry;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicReference;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Builds the components of a mount in order, wires them together, and starts serving.
 *
 * <p>The same code starts a <i>successor</i>: a worker process that takes over an existing mount
 * after a crash or an upgrade.
 */
public final class MountStartup {
  /**
   * Uses the logger of {@link MountProcess}, so that a mount's start and end are logged under one
   * name.
   */
  private static final Logger log = LoggerFactory.getLogger(MountProcess.class);

  private static final Duration BUFFER_WAIT_MARGIN = Duration.ofSeconds(10);

  private static final String VOLATILE_JOURNAL =
      "the write-back journal in %s is on a tmpfs or ramfs, so it takes memory, and a reboot loses"
          + " fsynced data that is not uploaded yet: put it on a disk with -o writeback_dir=DIR";
  private static final String NO_RESTARTS =
      "this mount cannot be restarted after a crash, or upgraded in place: see its log";

  private final MountSourceAddress spec;
  private final Path mountPoint;
  private final MountOptions options;
  private final PrometheusMeterRegistry registry;
  private final StartupListener listener;
  private final WorkerSuccession succession;
  private final @Nullable MountIdentity inherited;
  private final long heapBytes = Runtime.getRuntime().maxMemory();
  private final long memoryBytes = UsableMemory.bytes();
  private final MountResources resources = new MountResources();
  private final AtomicBoolean leaveBacklog = new AtomicBoolean();

  /** Receives progress and warnings while a mount starts. */
  public interface StartupListener {
    /** Called periodically while a slow startup is making progress. */
    void onProgress();

    /** Reports, in one line, an option that was accepted but does not have its stated effect. */
    void warning(String line);

    /** Called just before programs can write to the mount, while the startup still continues. */
    void beforeServing();
  }

  /** The memory for file data, and the back end that uses it. */
  private record DataLayer(
      MemoryBudget budget,
      PagePool pool,
      DirtyMemoryLimiter writeBuffer,
      PageCache pageCache,
      DataPath path) {}

  /** The file system that FUSE serves, with the components that answer its control requests. */
  private record VfsLayer(
      Vfs vfs,
      InodeId root,
      MountWarmupController warmup,
      JobAccounting jobs,
      CallerMounts mounts) {}

  private MountStartup(
      MountSourceAddress spec,
      Path mountPoint,
      MountOptions options,
      PrometheusMeterRegistry registry,
      StartupListener listener,
      WorkerSuccession succession) {
    this.spec = spec;
    this.mountPoint = mountPoint;
    this.options = options;
    this.registry = registry;
    this.listener = listener;
    this.succession = succession;
    this.inherited = succession.inherited();
  }

  /**
   * Mounts the file system or continues an inherited mount, which is serving requests when this
   * returns.
   *
   * @param listener receives progress and warnings during startup
   * @throws IOException with a one-line message that names the problem and the fix
   */
  public static MountProcess start(
      MountSourceAddress spec,
      Path mountPoint,
      MountOptions options,
      PrometheusMeterRegistry registry,
      StartupListener listener,
      WorkerSuccession succession)
      throws IOException {
    // A successor must not access the mount point: no worker is serving it, so the call would hang.
    MountIdentity inherited = succession.inherited();
    Path point =
        inherited == null ? MountPointOperations.prepare(mountPoint) : inherited.entry().point();
    MountPointOperations.requireOutside(point, options);
    return new MountStartup(spec, point, options, registry, listener, succession).run(mountPoint);
  }

  private MountProcess run(Path mountPointAsGiven) throws IOException {
    warn(OptionWarnings.of(options, heapBytes, memoryBytes));
    ProcessLabels.registerMount(registry, spec.fileSystem(), mountPoint.toString(), options.site());
    MountProcess mount = null;
    try {
      serveMetrics(mountPointAsGiven);
      mount = mount();
    } finally {
      // Only a new mount cleans up after a failed start. A successor that fails leaves the session
      // and the journal for the next worker.
      if (mount == null && inherited == null) {
        succession.end();
        resources.closeAll();
      }
    }
    log.info(
        switch (succession.state().origin()) {
          case MOUNT -> "{} is mounted on {}";
          case CRASH -> "{} on {} is served again after a crash";
          case UPGRADE -> "{} on {} is served again after a handover";
        },
        spec.display(),
        mountPoint);
    return mount;
  }

  private MountProcess mount() throws IOException {
    Path accessLogFile = options.accessLog();
    AccessLog accessLog =
        accessLogFile == null ? null : openOptional(() -> accessLog(accessLogFile)).orElse(null);
    MetaClient meta = openSession();
    FileSystem fileSystem = meta.fileSystem();
    if (inherited == null) { // a successor must serve even if the site was removed
      MountSessions.requireSite(fileSystem, options);
    } else {
      inherited.requireFileSystem(fileSystem.getUuid());
    }
    boolean localLocks = chooseLocalLocks();
    NamespaceClient namespace = new NamespaceClient(meta, options.meta());
    KernelNotifier kernel =
        new KernelNotifier(succession.connection(), mountPoint, options.noOpen());
    DataLayer data = openData(namespace, meta, fileSystem, kernel);
    VfsLayer files = openVfs(namespace, meta, data, accessLog);
    registerMetrics(meta, data, files.vfs(), accessLog);
    MountTroubleTracker troubles =
        new MountTroubleTracker(
            System::nanoTime,
            List.of(meta::retryCause, data.path()::waitCause),
            data.path()::storeProblem);
    meta.reportTroubles(troubles::report);
    JnrFuseMount fuse = openFuse(files, troubles, meta.clock(), kernel, localLocks, accessLog);
    MountTable.MountEntry entry =
        inherited != null
            ? inherited.entry()
            : MountTable.at(mountPoint)
                .orElseThrow(() -> new IOException(mountPoint + " was unmounted immediately"));
    files.mounts().setDevice(entry.device());
    if (!localLocks) {
      files.vfs().locks().directories().start(new KernelFlocks(entry.device())::isExclusive);
    }
    resources.add(ProcessMemory.startTrimming(data.path(), data.pool(), fuse::releaseBuffers));
    if (succession.isSupervisionBroken()) {
      warn(List.of(NO_RESTARTS));
    }
    succession.commit(
        new MountIdentity(
            entry,
            fileSystem.getUuid(),
            files.root(),
            localLocks,
            MountIdentity.fixedOptions(options)),
        fuse);
    listener.beforeServing();
    fuse.start();
    if (!options.keepsUpdatedbConf()) {
      UpdatedbExclusion.addTo(UpdatedbExclusion.file());
    }
    KernelCacheTuner.tune(entry.device(), data.budget().streamBytes() > 0);
    files.warmup().start();
    return new MountProcess(
        mountPoint,
        entry,
        succession,
        fuse,
        files.vfs(),
        files.warmup(),
        data.path().fileIoProvider(),
        data.writeBuffer(),
        resources,
        leaveBacklog,
        meta::permanentFailure);
  }

  private void serveMetrics(Path mountPointAsGiven) throws IOException {
    HostPort metrics = options.metrics();
    if (metrics != null) {
      openOptional(() -> MetricsEndpoint.start(metrics, registry, "option metrics"))
          .ifPresent(
              endpoint -> log.info("metrics of {} are at {}", mountPointAsGiven, endpoint.url()));
    }
  }

  private MetaClient openSession() throws IOException {
    MountState state = succession.state();
    RetainedFiles files = new RetainedFiles(state, succession.isRestart());
    S3SettingsFiles.byProperty().forEach(files::provide);
    TokenSource source = options.meta().tokensOrDefault();
    if (inherited != null) {
      source = MountSessions.successorTokens(source, state.hasAuthenticated());
    }
    TokenSource tokens = new RetainedTokens(source, spec.fileSystem(), files);
    return resources.add(
        MountSessions.connect(
            spec, mountPoint, options, options.meta().with(tokens), registry, state));
  }

  /**
   * Returns whether file locks apply to this host only. A successor keeps the choice of the first
   * worker.
   */
  private boolean chooseLocalLocks() {
    return inherited != null ? inherited.localLocks() : options.localLocks() || options.noOpen();
  }

  private DataLayer openData(
      NamespaceClient namespace, MetaClient meta, FileSystem fileSystem, KernelNotifier kernel)
      throws IOException {
    MemoryBudget budget =
        MemoryBudget.of(options, heapBytes, memoryBytes, fileSystem.hasVolumeStorage());
    if (fileSystem.hasVolumeStorage()
        && (options.hasDiskCache(true)
            || (options.memcached() && !fileSystem.getCacheCluster().isEmpty()))) {
      budget = budget.withReadSharesOf(MemoryBudget.of(options, heapBytes, memoryBytes, false));
    }
    PagePool pool = new MmapPageMemory(budget.totalBytes()).pool();
    DirtyMemoryLimiter writeBuffer =
        new DirtyMemoryLimiter(pool, budget.writeBytes(), bufferWaitTimeout(options));
    PageCache pageCache = new PageCache(kernel, meta.scheduler(), options.meta().knownFiles());
    if (fileSystem.hasVolumeStorage()) {
      warn(OptionWarnings.onVolumes(options));
    }
    DataPath path =
        resources.add(
            fileSystem.hasVolumeStorage()
                ? new VolumeDataPath(namespace, meta, options, budget, writeBuffer, pageCache)
                : new ObjectDataPath(
                    namespace,
                    meta,
                    mountPoint,
                    options,
                    budget,
                    writeBuffer,
                    pageCache,
                    listener::onProgress));
    warn(path.warnings());
    if (path.hasVolatileJournal()) {
      warn(List.of(VOLATILE_JOURNAL.formatted(options.writeback().directory())));
    }
    UploadBacklog backlog = path.fileIoProvider().backlog();
    meta.reportJournalBytes(() -> backlog.staged().map(WriteBackBacklogStats::bytes).orElse(0L));
    return new DataLayer(budget, pool, writeBuffer, pageCache, path);
  }

  private VfsLayer openVfs(
      NamespaceClient namespace, MetaClient meta, DataLayer layer, @Nullable AccessLog accessLog)
      throws IOException {
    MemoryBudget budget = layer.budget();
    DataPath path = layer.path();
    FileIoProvider data = path.fileIoProvider();
    InodeId root = inherited == null ? MountSessions.root(namespace, options) : inherited.root();
    MountControlAuthorizer authorizer =
        MountControlAuthorizer.ofThisProcess(root, namespace::attributes);
    CallerMounts mounts = new CallerMounts(namespace, root);
    JobBudget jobBudget = JobBudget.forHost(heapBytes, Runtime.getRuntime().availableProcessors());
    jobBudget.registerMetrics(registry);
    MountWarmupController warmup =
        resources.add(
            new MountWarmupController(
                namespace,
                meta,
                path,
                root,
                authorizer,
                mounts,
                mountPoint,
                options,
                budget.transferBytes(),
                jobBudget,
                registry));
    TreeJobs trees = new TreeJobs(options.readOnly(), options.acls(), jobBudget);
    JobAccounting jobs = new JobAccounting(Path.of("/proc"), System::nanoTime);
    meta.reportJobLoads(new JobLoadReporter(jobs)::report);
    meta.reportCaches(warmup::cacheReport);
    // The VFS and its control handler need each other.
    AtomicReference<Vfs> controlled = new AtomicReference<>();
    MountControlHandler control =
        new MountControlHandler(
            path.location(),
            accessLog == null ? "" : accessLog.file().toString(),
            meta::isAuthenticated,
            meta::permanentFailure,
            registry,
            new ActivitySampler(
                jobs,
                () -> MeterValues.of(registry),
                EffectiveSettings.of(options, budget, meta.fileSystem().hasVolumeStorage()),
                path.caches()::memcachedDown),
            data.backlog(),
            authorizer,
            new MountJobs(namespace, root, authorizer, trees, warmup),
            memoryOnly -> drop(path, Objects.requireNonNull(controlled.get()), memoryOnly),
            () -> leaveBacklog.set(true),
            succession);
    VfsOptions vfsOptions =
        new VfsOptions(
            root,
            options.readOnly(),
            budget.streamBytes(),
            options.listsSnapshots(),
            options.strictLocks(),
            options.writeback().mode());
    Vfs vfs = new Vfs(namespace, meta, data, layer.pageCache(), control, vfsOptions);
    controlled.set(vfs);
    if (succession.addsJournal(options)) {
      vfs.handles().keepWriteThrough();
    }
    resources.add(vfs.reads()::closeUnopened);
    resources.add(vfs.locks());
    resources.add(vfs.accessTimes());
    if (!options.updatesAccessTimes()) {
      vfs.accessTimes().disable();
    }
    resources
        .add(trees)
        .serve(vfs, options.sourcePolicy(), mounts, warmup::newSubmitJob, path.compactionStorage());
    vfs.setOpenListener(warmup);
    return new VfsLayer(vfs, root, warmup, jobs, mounts);
  }

  private static void drop(DataPath path, Vfs vfs, boolean memoryOnly) throws IOException {
    path.drop(memoryOnly);
    if (!memoryOnly) {
      vfs.invalidateCaches();
    }
  }

  private void registerMetrics(
      MetaClient meta, DataLayer layer, Vfs vfs, @Nullable AccessLog accessLog) {
    FileIoProvider data = layer.path().fileIoProvider();
    layer.path().register(registry);
    MountMetricsRegistrar statistics = new MountMetricsRegistrar(registry);
    statistics.register(meta);
    if (options.site() != null) {
      meta.reportSiteReads(statistics::siteReads);
    }
    statistics.register(layer.writeBuffer(), vfs, accessLog);
    statistics.register(data.backlog(), options.writeback(), layer.path().hasVolatileJournal());
    statistics.register(data.siblings().directories());
  }

  private JnrFuseMount openFuse(
      VfsLayer files,
      MountTroubleTracker troubles,
      WallClock clock,
      KernelNotifier kernel,
      boolean localLocks,
      @Nullable AccessLog accessLog)
      throws IOException {
    return new JnrFuseMount(
        mountPoint,
        files.vfs(),
        new FuseOptions(
            spec.display(),
            options.meta().attributeTimeout(),
            options.meta().negativeTimeout(),
            options.readOnly(),
            options.noOpen(),
            options.passthrough() ? options.diskCache().directories() : List.of(),
            options.allowOther(),
            localLocks,
            options.acls(),
            options.idmap(),
            options.threads(),
            options.priorityBoost(),
            options.passed()),
        clock,
        registry,
        files.jobs(),
        troubles,
        accessLog,
        succession.state(),
        succession.connection(),
        kernel);
  }

  private void warn(List<String> lines) {
    for (String line : lines) {
      log.warn(line);
      listener.warning(line);
    }
  }

  /**
   * Returns how long a write waits for buffer space. The time must cover a PUT over a slow link,
   * where concurrent PUTs may all finish late and at the same time. It must also cover a commit
   * that is retried once in a new session.
   */
  private static Duration bufferWaitTimeout(MountOptions options) {
    Duration put =
        S3ConnectionLimits.DEFAULTS
            .withTotalTimeout(options.objectStoreMax())
            .progressingPutTimeout();
    Duration commit = options.meta().operationMax().multipliedBy(2);
    return (put.compareTo(commit) > 0 ? put : commit).plus(BUFFER_WAIT_MARGIN);
  }

  private AccessLog accessLog(Path file) throws IOException {
    if (file.normalize().startsWith(mountPoint)) {
      throw new IOException(
          "option access_log="
              + file
              + " is inside the mount itself, so each line would log another request: choose another file");
    }
    try {
      return AccessLog.open(file);
    } catch (IOException e) {
      throw new IOException("option access_log=" + file + " cannot be written: " + e, e);
    }
  }

  private interface ComponentOpener<T> {
    T open() throws IOException;
  }

  /**
   * Opens a component that programs do not depend on, such as the metrics endpoint. A failure fails
   * a new mount, but a restart continues without the component.
   */
  private <T extends AutoCloseable> Optional<T> openOptional(ComponentOpener<T> opener)
      throws IOException {
    try {
      return Optional.of(resources.add(opener.open()));
    } catch (IOException e) {
      if (!succession.isRestart()) {
        throw e;
      }
      log.warn("{}; continuing without this option until 'curvefs upgrade'", e.getMessage());
      return Optional.empty();
    }
  }
}
