package io.curvefs.e2e.project;

import static com.tngtech.archunit.base.DescribedPredicate.alwaysTrue;
import static com.tngtech.archunit.base.DescribedPredicate.not;
import static com.tngtech.archunit.core.domain.JavaClass.Predicates.resideInAPackage;
import static com.tngtech.archunit.core.domain.JavaClass.Predicates.resideInAnyPackage;
import static com.tngtech.archunit.core.domain.properties.HasName.Predicates.nameMatching;
import static com.tngtech.archunit.lang.conditions.ArchConditions.dependOnClassesThat;
import static com.tngtech.archunit.lang.syntax.ArchRuleDefinition.classes;
import static com.tngtech.archunit.lang.syntax.ArchRuleDefinition.fields;
import static com.tngtech.archunit.lang.syntax.ArchRuleDefinition.noClasses;
import static com.tngtech.archunit.library.dependencies.SlicesRuleDefinition.slices;
import static org.assertj.core.api.Assertions.assertThat;

import com.tngtech.archunit.base.DescribedPredicate;
import com.tngtech.archunit.core.domain.JavaAccess;
import com.tngtech.archunit.core.domain.JavaClass;
import com.tngtech.archunit.core.domain.JavaClasses;
import com.tngtech.archunit.core.importer.ImportOption;
import com.tngtech.archunit.core.importer.Location;
import com.tngtech.archunit.junit.AnalyzeClasses;
import com.tngtech.archunit.junit.ArchTag;
import com.tngtech.archunit.junit.ArchTest;
import com.tngtech.archunit.lang.ArchCondition;
import com.tngtech.archunit.lang.ArchRule;
import com.tngtech.archunit.lang.ConditionEvents;
import com.tngtech.archunit.lang.SimpleConditionEvent;
import io.curvefs.client.pagecache.Kernel;
import io.curvefs.client.process.CurvefsHome;
import io.curvefs.objectstore.ObjectStore;
import io.curvefs.objectstore.PrefixListing;
import io.curvefs.runtime.time.Scheduler;
import io.curvefs.runtime.time.WallClock;
import java.time.Clock;
import java.util.Arrays;
import java.util.Map;
import java.util.Random;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import org.jspecify.annotations.NullMarked;

/** The rules for dependencies between packages that the Maven modules do not enforce. */
@AnalyzeClasses(
    packages = "io.curvefs",
    importOptions = {
      ArchitectureTest.DoNotIncludeTests.class,
      ArchitectureTest.DoNotIncludeMessages.class
    })
@ArchTag("extended")
class ArchitectureTest {
  /** Excludes the tests in any output directory, and the test fixtures that modules share. */
  static final class DoNotIncludeTests implements ImportOption {
    @Override
    public boolean includes(Location location) {
      return !location.contains("-tests.jar") && !location.contains("/test-classes/");
    }
  }

  /** Excludes generated messages, which are slow to import. The rules need only their names. */
  static final class DoNotIncludeMessages implements ImportOption {
    @Override
    public boolean includes(Location location) {
      return !location.contains("/io/curvefs/proto/")
          && !location.contains("/io/curvefs/csi/proto/");
    }
  }

  /** The packages of the module {@code proto}. */
  private static final String[] CONTRACT = {
    "io.curvefs.proto..",
    "io.curvefs.id..",
    "io.curvefs.error..",
    "io.curvefs.slice..",
    "io.curvefs.posix.."
  };

  /** The packages of the modules {@code proto} and {@code runtime}. */
  private static final String[] SHARED = join(CONTRACT, "io.curvefs.runtime..");

  private static final String OBJECT_STORE = "io.curvefs.objectstore..";
  private static final String DEVICE = "io.curvefs.space.device..";
  private static final String VOLUME = "io.curvefs.space.format..";
  private static final String SPACE = "io.curvefs.space..";
  private static final String BITMAP = "io.curvefs.space.allocator.Bitmap([$].*)?";
  private static final String CACHE = "io.curvefs.cache..";
  private static final String METASERVER = "io.curvefs.metaserver..";
  private static final String PAGE_CACHE = "io.curvefs.client.pagecache..";
  private static final String CSI = "io.curvefs.csi..";
  private static final String OURS = "io.curvefs..";

  private static final String[] COORDINATOR_STATE = {
    "io.curvefs.metaserver.coordinator.table..", "io.curvefs.metaserver.coordinator.leader.."
  };

  /** The packages of the module {@code command}. */
  private static final String[] COMMAND = {"io.curvefs.cli..", "io.curvefs.client.cli"};

  /** Subcommands and their nested classes, as opposed to the logic that shares their packages. */
  private static final DescribedPredicate<JavaClass> COMMAND_CLASSES =
      resideInAnyPackage(COMMAND).and(nameMatching(".*Command([$].*)?"));

  /** The VFS of a mount, its caches, and its I/O of objects. */
  private static final DescribedPredicate<JavaClass> DATA_PATH =
      resideInAnyPackage(
          "io.curvefs.client.vfs..",
          PAGE_CACHE,
          "io.curvefs.client.file.cached..",
          "io.curvefs.client.file.object..",
          "io.curvefs.client.file.writeback..",
          CACHE);

  @ArchTest
  static final ArchRule requestsReadNoProcessState =
      noClasses()
          .that()
          .resideInAnyPackage(
              "io.curvefs.client.fuse..",
              "io.curvefs.client.vfs..",
              "io.curvefs.client.activity..",
              "io.curvefs.client.job..",
              "io.curvefs.client.caller..",
              "io.curvefs.client.tree..",
              "io.curvefs.client.warmup..")
          .should()
          .dependOnClassesThat()
          .belongToAnyOf(ProcessHandle.class)
          .because("it reads /proc/PID/stat, whose lock a caller in execve(2) holds");

  @ArchTest
  static final ArchRule volumeFormatDependsOnlyOnDevicesAndSharedModules =
      mayDependOnlyOn(new String[] {DEVICE, VOLUME}, join(SHARED, DEVICE, VOLUME));

  @ArchTest
  static final ArchRule devicesDependOnlyOnLowLevelPackages =
      mayDependOnlyOn(
          new String[] {DEVICE},
          new String[] {DEVICE, "io.curvefs.runtime.flow..", "io.curvefs.runtime.libc.."});

  @ArchTest
  static final ArchRule devicePackagesFormNoCycle =
      slices().matching("io.curvefs.space.device.(**)").should().beFreeOfCycles();

  @ArchTest
  static final ArchRule deviceUsersDoNotDependOnDrivers =
      noClasses()
          .that(resideInAPackage(OURS).and(not(resideInAnyPackage(DEVICE))))
          .should()
          .dependOnClassesThat()
          .resideInAnyPackage(
              "io.curvefs.space.device.posix..",
              "io.curvefs.space.device.local..",
              "io.curvefs.space.device.remote..",
              "io.curvefs.space.device.nbd..",
              "io.curvefs.space.device.iscsi..");

  @ArchTest
  static final ArchRule volumeAddressTypesAreSelfContained =
      mayDependOnlyOn(new String[] {"io.curvefs.space"}, new String[] {"io.curvefs.space"});

  @ArchTest
  static final ArchRule bitmapIsSelfContained =
      noClasses()
          .that()
          .haveNameMatching(BITMAP)
          .should()
          .dependOnClassesThat(resideInAPackage(OURS).and(not(nameMatching(BITMAP))));

  @ArchTest
  static final ArchRule allocatorDoesNotDependOnDevices =
      mayDependOnlyOn(
          new String[] {"io.curvefs.space.allocator.."},
          new String[] {"io.curvefs.space", "io.curvefs.space.allocator.."});

  @ArchTest
  static final ArchRule onlyTheMetaserverUsesTheAllocator =
      noClasses()
          .that(resideInAPackage(OURS).and(not(resideInAnyPackage(SPACE, METASERVER))))
          .should()
          .dependOnClassesThat()
          .resideInAnyPackage("io.curvefs.space.allocator..");

  @ArchTest
  static final ArchRule balancingPolicyDependsOnlyOnIds =
      mayDependOnlyOn(
          new String[] {"io.curvefs.metaserver.balance.."},
          new String[] {"io.curvefs.id..", "io.curvefs.metaserver.balance.."});

  /** With {@link #packagesFormNoCycle}, this also keeps the tables independent of the leader. */
  @ArchTest
  static final ArchRule coordinatorStateDoesNotDependOnHandlersOrJobs =
      noClasses()
          .that()
          .resideInAnyPackage(COORDINATOR_STATE)
          .should()
          .dependOnClassesThat(
              resideInAPackage("io.curvefs.metaserver.coordinator..")
                  .and(not(resideInAnyPackage(COORDINATOR_STATE))));

  @ArchTest
  static final ArchRule onlyAdministrativeCommandsDependOnTheMetaserver =
      noClasses()
          .that(
              resideInAPackage(OURS)
                  .and(
                      not(
                          resideInAnyPackage(
                              METASERVER,
                              "io.curvefs.cli.server",
                              "io.curvefs.cli.backup",
                              "io.curvefs.cli.dump",
                              "io.curvefs.cli.fs",
                              "io.curvefs.cli.cluster",
                              "io.curvefs.admin.backup",
                              "io.curvefs.admin.dump",
                              "io.curvefs.admin.fs",
                              "io.curvefs.admin.cluster"))))
          .should()
          .dependOnClassesThat()
          .resideInAPackage(METASERVER);

  @ArchTest
  static final ArchRule onlyItsCommandUsesTheCsiDriver = only(CSI, CSI, "io.curvefs.cli.csi");

  @ArchTest static final ArchRule onlyTheCsiDriverUsesGrpc = only("io.grpc..", CSI);

  @ArchTest
  static final ArchRule onlyTheCsiDriverUsesItsMessages = only("io.curvefs.csi.proto..", CSI);

  @ArchTest
  static void eachPackageBelongsToOneModule(JavaClasses ours) {
    Map<String, Set<String>> modules = new TreeMap<>();
    for (JavaClass one : ours) {
      String file = one.getSource().orElseThrow().getUri().toString();
      String module = file.substring(0, file.lastIndexOf(one.getPackageName().replace('.', '/')));
      modules.computeIfAbsent(one.getPackageName(), name -> new TreeSet<>()).add(module);
    }
    assertThat(modules).allSatisfy((name, places) -> assertThat(places).hasSize(1));
  }

  @ArchTest
  static void topLevelClassNamesAreUnique(JavaClasses ours) {
    assertThat(
            ours.stream()
                .filter(JavaClass::isTopLevelClass)
                .map(JavaClass::getSimpleName)
                .filter(name -> !name.equals("package-info")))
        .doesNotHaveDuplicates();
  }

  @ArchTest
  static final ArchRule benchmarksDoNotDependOnMountInternals =
      noClasses()
          .that()
          .resideInAnyPackage(
              "io.curvefs.cli.bench..",
              "io.curvefs.localcluster..",
              "io.curvefs.client.process..",
              "io.curvefs.cli.quickstart..",
              "io.curvefs.tools.bench..",
              "io.curvefs.tools.quickstart..")
          .should()
          .dependOnClassesThat()
          .resideInAnyPackage(
              CACHE,
              "io.curvefs.client.meta..",
              "io.curvefs.client.file..",
              "io.curvefs.client.vfs..",
              "io.curvefs.client.fuse..");

  @ArchTest
  static final ArchRule vfsDoesNotDependOnPaths =
      noClasses()
          .that()
          .resideInAnyPackage(
              "io.curvefs.client.vfs..",
              "io.curvefs.client.file.object..",
              "io.curvefs.client.file.writeback",
              "io.curvefs.client.file.prefetch..")
          .should()
          .dependOnClassesThat()
          .resideInAnyPackage("java.nio.file..");

  @ArchTest
  static final ArchRule pageCacheDoesNotDependOnTheVfs =
      mayDependOnlyOn(
          new String[] {PAGE_CACHE},
          join(
              SHARED,
              PAGE_CACHE,
              "io.curvefs.client.meta..",
              "io.curvefs.client.file",
              "io.curvefs.client.state"));

  @ArchTest
  static final ArchRule onlyThePageCacheChangesTheKernelsPages =
      onlyCalledBy(
          Kernel.class,
          "dropPages|raiseLength|tryRaiseLength|syncPages",
          "KernelActionExecutor|KernelNotifier");

  @ArchTest
  static final ArchRule warmupDoesNotDependOnTheStoreOrTheVfs =
      noClasses()
          .that()
          .resideInAnyPackage(
              "io.curvefs.client.warmup..", "io.curvefs.client.job..", "io.curvefs.client.caller..")
          .should()
          .dependOnClassesThat()
          .resideInAnyPackage(OBJECT_STORE, "io.curvefs.client.vfs..");

  @ArchTest
  static final ArchRule defragmentationDoesNotDependOnStoresOrDevices =
      noClasses()
          .that()
          .resideInAPackage("io.curvefs.cli.volume.defrag..")
          .should()
          .dependOnClassesThat(
              resideInAnyPackage(
                  OBJECT_STORE,
                  DEVICE,
                  "io.curvefs.client.file.object..",
                  "io.curvefs.client.file.writeback..",
                  "io.curvefs.client.vfs..",
                  "io.curvefs.admin.support..",
                  "io.curvefs.admin.volume"));

  @ArchTest
  static final ArchRule trashAndQuotaLogicDoesNotDependOnFuseCommandsOrFileData =
      noClasses()
          .that(
              logicIn(
                  "io.curvefs.cli.trash..",
                  "io.curvefs.client.trash..",
                  "io.curvefs.cli.quota..",
                  "io.curvefs.client.paths.."))
          .should()
          .dependOnClassesThat(
              resideInAnyPackage(
                      OBJECT_STORE,
                      DEVICE,
                      CACHE,
                      "io.curvefs.client.file.object..",
                      "io.curvefs.client.file.writeback..",
                      "io.curvefs.client.file.volume..",
                      "io.curvefs.client.vfs..",
                      "io.curvefs.client.fuse..",
                      "io.curvefs.client.mount..",
                      "io.curvefs.cli.support..",
                      "io.curvefs.admin.support..",
                      "io.curvefs.client.control..",
                      "jnr..")
                  .or(COMMAND_CLASSES));

  /** Copies and imports add data to files; {@code control} passes the VFS to them. */
  @ArchTest
  static final ArchRule otherTreeJobsUseOnlyTreeServices =
      noClasses()
          .that()
          .resideInAnyPackage(
              "io.curvefs.client.tree..",
              "io.curvefs.client.job..",
              "io.curvefs.client.caller..",
              "io.curvefs.client.quota..")
          .and()
          .resideOutsideOfPackages(
              "io.curvefs.client.tree.copy..",
              "io.curvefs.client.tree.importing..",
              "io.curvefs.client.tree.control..")
          .should()
          .dependOnClassesThat(DATA_PATH);

  /** The node plugin starts mounts, so this rule covers only the classes that run tree jobs. */
  @ArchTest
  static final ArchRule theCsiControllerBuildsNoDataPath =
      noClasses()
          .that()
          .haveNameMatching("io.curvefs.csi.(CsiCopyRunner|CsiTreeServices)([$].*)?")
          .should()
          .transitivelyDependOnClassesThat(DATA_PATH);

  @ArchTest
  static final ArchRule parallelTasksAndLocalWalksDoNotDependOnCommands =
      mayDependOnlyOn(
          new String[] {"io.curvefs.cli.parallel..", "io.curvefs.cli.local.."},
          join(
              SHARED,
              OBJECT_STORE,
              "io.curvefs.client.text..",
              "io.curvefs.cli.parallel..",
              "io.curvefs.cli.local.."));

  /** The threads of a benchmark start simultaneously, so it has a runner of its own. */
  @ArchTest
  static final ArchRule commandsRunParallelWorkOnAWorkerPool =
      noClasses()
          .that(
              resideInAnyPackage("io.curvefs.cli..", "io.curvefs.admin..", "io.curvefs.tools..")
                  .and(not(nameMatching(".*[.](WorkerPool|FailFastTasks|ParallelRunner)"))))
          .should()
          .dependOnClassesThat()
          .haveNameMatching("java.util.concurrent.(Executors|ExecutorService|ThreadPoolExecutor)");

  @ArchTest
  static final ArchRule textFormattingIsSelfContained =
      mayDependOnlyOn(
          new String[] {"io.curvefs.client.text.."}, new String[] {"io.curvefs.client.text.."});

  @ArchTest
  static final ArchRule throttlingDependsOnlyOnFlowControl =
      mayDependOnlyOn(
          new String[] {"io.curvefs.client.throttle.."},
          new String[] {"io.curvefs.client.throttle..", "io.curvefs.runtime.flow.."});

  @ArchTest
  static final ArchRule metadataClientDoesNotDependOnFileData =
      noClasses()
          .that()
          .resideInAPackage("io.curvefs.client.meta..")
          .should()
          .dependOnClassesThat()
          .resideInAnyPackage(
              CACHE,
              OBJECT_STORE,
              "io.curvefs.client.file.cached..",
              "io.curvefs.client.file.object..",
              "io.curvefs.client.file.writeback..",
              "io.curvefs.client.vfs..");

  @ArchTest
  static final ArchRule journalDoesNotDependOnStoresOrFiles =
      noClasses()
          .that()
          .resideInAPackage("io.curvefs.client.file.writeback.journal..")
          .should()
          .dependOnClassesThat()
          .resideInAnyPackage(
              OBJECT_STORE,
              "io.curvefs.client.meta..",
              "io.curvefs.client.file.object..",
              "io.curvefs.client.file.writeback",
              "io.curvefs.client.vfs..");

  @ArchTest
  static final ArchRule onlyWritebackUsesTheWriteStateOfObjectFiles =
      noClasses()
          .that()
          .resideOutsideOfPackages(
              "io.curvefs.client.file.object..", "io.curvefs.client.file.writeback..")
          .should()
          .dependOnClassesThat()
          .haveNameMatching(
              ".*client.file.object.(UncommittedFileWrites|WriteOverlay|JournaledWrites|CommitOrder|PendingBlock|JournalPosition|FileJournal|BlockUploader|BlockSink|JournalCommitListener|FileExtentCache|DirtyBlock)");

  @ArchTest
  static final ArchRule theWriteStateOfObjectFilesIsPrivate =
      fields()
          .that()
          .areDeclaredInClassesThat()
          .haveNameMatching(
              ".*client.file.object.(UncommittedFileWrites|WriteOverlay|JournaledWrites|CommitOrder|PendingBlock)")
          .and()
          .areNotFinal()
          .should()
          .bePrivate();

  @ArchTest
  static final ArchRule onlyItsPartsLockTheWriteStateOfObjectFiles =
      noClasses()
          .that(
              not(
                  nameMatching(
                      ".*[.](UncommittedFileWrites|WriteOverlay|JournaledWrites|CommitOrder|CommitPlanner)([$].*)?")))
          .should()
          .accessTargetWhere(
              DescribedPredicate.describe(
                  "the target is the lock or a part that needs it",
                  access ->
                      access
                          .getTarget()
                          .getFullName()
                          .matches(
                              ".*[.](UncommittedFileWrites|WriteOverlay|JournaledWrites)[.]\\w+")));

  @ArchTest
  static final ArchRule onlyTheOverlayAddsAndRemovesUncommittedData =
      noClasses()
          .that(not(nameMatching(".*[.](WriteOverlay|SealedBlockQueue|DirtyBlocks)")))
          .should()
          .accessTargetWhere(
              DescribedPredicate.describe(
                  "the target changes the data",
                  access ->
                      access
                              .getTargetOwner()
                              .getSimpleName()
                              .matches("SealedBlockQueue|DirtyBlocks")
                          && access
                              .getName()
                              .matches("add|remove|replace|put|append|seal|release")));

  @ArchTest
  static final ArchRule sharedMetadataTypesDoNotDependOnTheirUsers =
      noClasses()
          .that()
          .resideInAPackage("io.curvefs.client.meta")
          .should()
          .dependOnClassesThat()
          .resideInAPackage("io.curvefs.client.meta.*..");

  /** Others only pass a {@code ListingState} from one page of a listing to the next. */
  @ArchTest
  static final ArchRule onlyTheNamespaceClientUsesTheMetadataCache =
      noClasses()
          .that()
          .resideOutsideOfPackages(
              "io.curvefs.client.meta.cache", "io.curvefs.client.meta.namespace")
          .should()
          .dependOnClassesThat(
              resideInAPackage("io.curvefs.client.meta.cache")
                  .and(not(nameMatching(".*[.]ListingState"))));

  /** A mutation sent from elsewhere would leave the metadata cache stale. */
  @ArchTest
  static final ArchRule onlyTheMetadataClientSendsMutations =
      noClasses()
          .that()
          .resideOutsideOfPackage("io.curvefs.client.meta..")
          .should()
          .dependOnClassesThat()
          .haveNameMatching(".*client.meta.session.Mutation(Sender|Channel)");

  @ArchTest
  static final ArchRule partsOfTheMetadataCacheDoNotDependOnTheirOwners =
      noClasses()
          .that()
          .haveNameMatching(
              ".*client.meta.cache.(DirectoryListingCache|InodeCache|CacheExpiry|CacheSequence|Cached).*")
          .should()
          .dependOnClassesThat()
          .haveNameMatching(".*client.meta.[a-z]+.(MetadataCache|NamespaceClient|MetaClient).*");

  @ArchTest
  static final ArchRule siblingPrefetchDoesNotDependOnFileData =
      noClasses()
          .that()
          .resideInAPackage("io.curvefs.client.file.prefetch..")
          .should()
          .dependOnClassesThat()
          .resideInAnyPackage(
              CACHE,
              OBJECT_STORE,
              "io.curvefs.client.file.cached..",
              "io.curvefs.client.file.object..",
              "io.curvefs.client.file.writeback..",
              "io.curvefs.client.vfs..");

  @ArchTest
  static final ArchRule accessLogAndProfilerAreSelfContained =
      noClasses()
          .that(logicIn("io.curvefs.client.accesslog..", "io.curvefs.tools.profile.."))
          .should()
          .dependOnClassesThat(
              resideInAPackage(OURS)
                  .and(
                      not(logicIn("io.curvefs.client.accesslog..", "io.curvefs.tools.profile.."))));

  @ArchTest
  static final ArchRule purePackagesUseNoIoThreadsClockOrRandomness =
      noClasses()
          .that(
              logicIn(
                  "io.curvefs.slice..",
                  "io.curvefs.posix..",
                  "io.curvefs.id..",
                  "io.curvefs.space",
                  "io.curvefs.space.allocator..",
                  "io.curvefs.cache.readahead..",
                  "io.curvefs.tools.stats..",
                  "io.curvefs.metaserver.balance..",
                  "io.curvefs.metaserver.state..",
                  "io.curvefs.metaserver.operation.."))
          .should(
              dependOnClassesThat(
                  resideInAnyPackage("java.net..", "java.nio.file..", "java.util.concurrent..")
                      .or(isOneOf(Thread.class, Random.class, Clock.class))))
          .orShould(callImpureMethods());

  @ArchTest
  static final ArchRule onlyTheS3AdapterUsesTheAwsSdk =
      only("software.amazon..", "io.curvefs.objectstore.s3..", "io.curvefs.objectstore.embedded..");

  @ArchTest
  static final ArchRule onlyStoreAndRaftUseRocksDb =
      only("org.rocksdb..", "io.curvefs.metaserver.store..", "io.curvefs.metaserver.raft..");

  @ArchTest
  static final ArchRule onlyTheRaftPackageUsesJraft =
      only("com.alipay..", "io.curvefs.metaserver.raft..");

  @ArchTest
  static final ArchRule onlyTheMemcachedTierUsesXmemcached =
      only("net.rubyeye..", "io.curvefs.cache.memcached..");

  @ArchTest
  static final ArchRule onlyMetricsAndWiringUsePrometheus =
      only(
          "io.micrometer.prometheusmetrics..",
          "io.curvefs.runtime.metrics..",
          "io.curvefs.client.mount..",
          "io.curvefs.cli.server..",
          "io.curvefs.cli.mount..");

  @ArchTest
  static final ArchRule onlyRpcAndRaftUseNettyChannels =
      only("io.netty.channel..", "io.curvefs.runtime.rpc..", "io.curvefs.metaserver.raft..");

  @ArchTest
  static final ArchRule onlyTheBindingsUseJnr =
      only(
          "jnr..",
          "io.curvefs.runtime.libc..",
          "io.curvefs.space.device.nbd..",
          "io.curvefs.space.device.iscsi..",
          "io.curvefs.client.fuse.jnr..");

  @ArchTest
  static final ArchRule onlyListedPackagesMakeNativeCalls =
      only(
          "io.curvefs.runtime.libc..",
          "io.curvefs.runtime.libc..",
          DEVICE,
          "io.curvefs.cache.disk..",
          "io.curvefs.cli.clone..",
          "io.curvefs.cli.copy..",
          "io.curvefs.cli.local..",
          "io.curvefs.cli.terminal..",
          "io.curvefs.client.fuse.jnr..",
          "io.curvefs.runtime.time..",
          "io.curvefs.client.mount..",
          "io.curvefs.client.control",
          "io.curvefs.client.state..",
          "io.curvefs.tools.bench..");

  @ArchTest
  static final ArchRule onlyCommandsAndTheirOptionsUsePicocli =
      noClasses()
          .that(
              resideInAPackage(OURS)
                  .and(
                      not(
                          COMMAND_CLASSES
                              .or(
                                  resideInAnyPackage(
                                      "io.curvefs.client.cli",
                                      "io.curvefs.cli.support",
                                      "io.curvefs.cli.manual"))
                              .or(
                                  nameMatching(
                                      ".*[.](BucketAccessOptions|BucketAddressingOption|BucketCredentialOptions|BucketRequestOptions|BucketUpdateOptions|ConfigFile|FailedPathListOptions|DumpBucketLocationOptions|ReadOnlyKeyOptions|SourceAccessOptions|SourceMoveOptions|SourceUserOptions|VolumeFsCreateOptions|WarmupPathOptions)([$].*)?")))))
          .should()
          .dependOnClassesThat()
          .resideInAPackage("picocli..");

  /** The classes that the simulation replaces. */
  private static final DescribedPredicate<JavaClass> SYSTEM_ADAPTERS =
      resideInAnyPackage("io.curvefs.metaserver.raft..") // JRaft
          .or(
              nameMatching(
                  ".*[.](ServerEnvironment|RaftPortConnectivity|JournalSegmentDirectory)([$].*)?"));

  /** Otherwise the simulation could not replay a failure from its seed. */
  @ArchTest
  static final ArchRule simulatedCodeUsesOnlyItsSchedulerAndNetwork =
      noClasses()
          .that(
              resideInAnyPackage(
                      "io.curvefs.metaserver..",
                      "io.curvefs.client.meta..",
                      "io.curvefs.client.vfs..",
                      PAGE_CACHE,
                      "io.curvefs.client.file.volume..",
                      "io.curvefs.client.file.writeback..")
                  .or(nameMatching(".*[.]LeaderClient([$].*)?"))
                  .and(not(SYSTEM_ADAPTERS)))
          .should(new BypassTheScheduler());

  /**
   * File times come from {@code MetaClient.clock}. A successor's check of journals dates nothing.
   */
  @ArchTest
  static final ArchRule mountsDoNotDateFilesByTheHostsClock =
      noClasses()
          .that(
              resideInAnyPackage("io.curvefs.client..")
                  .and(not(nameMatching(".*[.]WorkerSuccession"))))
          .should()
          .accessField(WallClock.class, "SYSTEM")
          .orShould()
          .callMethod(Scheduler.class, "now");

  /** A response may be short or empty although more objects follow. */
  @ArchTest
  static final ArchRule onlyPageReadersSendSingleListRequests =
      onlyCalledBy(
          ObjectStore.class,
          "requestListing",
          "ListPageReader|AddressingStyleDetector|ForwardingObjectStore");

  @ArchTest
  static final ArchRule onlyTheListerReadsPagesOfOtherBuckets =
      onlyCalledBy(PrefixListing.class, "list", "PrefixListing|ParallelLister");

  /** Other code uses {@code find}, {@code listAll} or {@code BucketBlockLister}. */
  @ArchTest
  static final ArchRule onlyListedClassesReadPartOfAListing =
      onlyCalledBy(
          ObjectStore.class,
          "list",
          "ObjectStore|BucketBlockLister|LeakedObjectSweep|BackupSearch|BackupHistory|BucketClientCache|BucketContentCheck|ReplicaCheck");

  @ArchTest
  static final ArchRule packagesFormNoCycle =
      slices().matching("io.curvefs.(**)").should().beFreeOfCycles();

  /** Running processes are recognized by this name, so it stays in a package of its own. */
  @ArchTest
  static void theMainClassKeepsItsName(JavaClasses ours) {
    assertThat(
            ours.stream()
                .filter(resideInAPackage("io.curvefs.client.cli"))
                .map(JavaClass::getName)
                .filter(name -> !name.endsWith("package-info")))
        .containsExactly(CurvefsHome.MAIN_CLASS);
  }

  @ArchTest
  static final ArchRule metaserverPackagesFormNoCycle =
      slices().matching("io.curvefs.metaserver.(*)..").should().beFreeOfCycles();

  @ArchTest
  static final ArchRule clientPackagesFormNoCycle =
      slices().matching("io.curvefs.client.(*)..").should().beFreeOfCycles();

  @ArchTest
  static final ArchRule cachePackagesFormNoCycle =
      slices().matching("io.curvefs.cache.(*)..").should().beFreeOfCycles();

  @ArchTest
  static final ArchRule namesAreNotGeneric =
      noClasses()
          .that()
          .resideInAPackage(OURS)
          .should()
          .haveNameMatching(".*\\.(util|utils|common|helper|helpers|misc|impl|base|manager)\\..*")
          .orShould()
          .haveNameMatching(".*(Util|Utils|Helper|Manager|Impl|Base)");

  @ArchTest
  static final ArchRule everyPackageIsNullMarked =
      classes().that(resideInAPackage(OURS)).should(resideInANullMarkedPackage());

  private static ArchRule mayDependOnlyOn(String[] packages, String[] allowed) {
    return noClasses()
        .that()
        .resideInAnyPackage(packages)
        .should()
        .dependOnClassesThat(resideInAPackage(OURS).and(not(resideInAnyPackage(allowed))));
  }

  private static DescribedPredicate<JavaClass> logicIn(String... packages) {
    return resideInAnyPackage(packages).and(not(COMMAND_CLASSES));
  }

  private static ArchRule only(String library, String... users) {
    return noClasses()
        .that(resideInAPackage(OURS).and(not(resideInAnyPackage(users))))
        .should()
        .dependOnClassesThat()
        .resideInAPackage(library);
  }

  private static ArchRule onlyCalledBy(Class<?> owner, String method, String callers) {
    return noClasses()
        .that(not(nameMatching(".*[.](" + callers + ")([$].*)?")))
        .should()
        .accessTargetWhere(
            DescribedPredicate.describe(
                "the target is " + owner.getSimpleName() + "." + method,
                access ->
                    access.getName().matches(method)
                        && access.getTargetOwner().isAssignableTo(owner)));
  }

  private static String[] join(String[] some, String... more) {
    String[] all = Arrays.copyOf(some, some.length + more.length);
    System.arraycopy(more, 0, all, some.length, more.length);
    return all;
  }

  private static DescribedPredicate<JavaClass> isOneOf(Class<?>... classes) {
    DescribedPredicate<JavaClass> any = not(alwaysTrue());
    for (Class<?> one : classes) {
      any = any.or(JavaClass.Predicates.equivalentTo(one));
    }
    return any;
  }

  /** Pure code gets time and random values as input, so that it is deterministic. */
  private static ArchCondition<JavaClass> callImpureMethods() {
    Set<String> impure =
        Set.of(
            "java.lang.System.currentTimeMillis",
            "java.lang.System.nanoTime",
            "java.lang.System.getenv",
            "java.lang.Math.random",
            "java.time.Instant.now",
            "java.util.UUID.randomUUID");
    return new ArchCondition<>("read the clock, the environment or random values") {
      @Override
      public void check(JavaClass item, ConditionEvents events) {
        for (JavaAccess<?> access : item.getAccessesFromSelf()) {
          String called = access.getTargetOwner().getName() + "." + access.getName();
          events.add(
              new SimpleConditionEvent(item, impure.contains(called), access.getDescription()));
        }
      }
    };
  }

  private static ArchCondition<JavaClass> resideInANullMarkedPackage() {
    return new ArchCondition<>("reside in a package that is @NullMarked") {
      @Override
      public void check(JavaClass item, ConditionEvents events) {
        boolean marked = item.getPackage().isAnnotatedWith(NullMarked.class);
        events.add(
            new SimpleConditionEvent(item, marked, item.getPackageName() + " is not @NullMarked"));
      }
    };
  }
}
