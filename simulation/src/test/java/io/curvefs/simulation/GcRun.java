package io.curvefs.simulation;

import io.curvefs.admin.check.LeakedObjectSweep;
import io.curvefs.admin.inspect.FileSystemMetadataClient;
import io.curvefs.admin.inspect.UncachedMetadataReader;
import io.curvefs.admin.sort.SortSpace;
import io.curvefs.client.inspect.MetadataConnection;
import io.curvefs.client.inspect.TaskProgressListener;
import io.curvefs.objectstore.JournalClaimMarker;
import io.curvefs.objectstore.ObjectKeys;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.ListFsRequest;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.ReadRequest;
import io.curvefs.proto.Routing;
import io.curvefs.proto.Session;
import io.curvefs.runtime.time.Scheduler;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import java.util.function.IntPredicate;
import java.util.function.Predicate;
import java.util.stream.Collectors;

/** Runs {@code curvefs gc --delete} in the process of a mount. */
public final class GcRun {
  private static final Duration AGE = Duration.ofDays(1);
  private static final SortSpace IN_MEMORY = new SortSpace(Path.of("unused"), Long.MAX_VALUE);

  private final SimulatedBucket bucket;
  private final SimulatedMount mount;
  private Predicate<String> isOld = key -> ObjectKeys.parseBlock(key).isPresent();
  private IntPredicate isJournalLost = session -> false;
  private Consumer<String> listener = key -> {};
  private Interruption interruption = (group, request) -> {};

  /** Runs before a request to a data group, and after the responses to all earlier ones. */
  @FunctionalInterface
  public interface Interruption {
    void before(int group, ReadRequest.Builder request) throws IOException;
  }

  public GcRun(SimulatedBucket bucket, SimulatedMount mount) {
    this.bucket = bucket;
    this.mount = mount;
  }

  /** Chooses the objects that appear older than the minimum age. By default all blocks do. */
  public GcRun withOld(Predicate<String> keys) {
    isOld = keys;
    return this;
  }

  /** Declares the journals lost that have a claim on one of these sessions. */
  public GcRun withLostJournals(IntPredicate sessions) {
    isJournalLost = sessions;
    return this;
  }

  public GcRun withListener(Consumer<String> givenUp) {
    listener = givenUp;
    return this;
  }

  public GcRun withInterruption(Interruption work) {
    interruption = work;
    return this;
  }

  public void run() throws IOException {
    Set<String> lost =
        JournalClaimMarker.all(mount.store(), mount.meta().fileSystem().getUuid()).stream()
            .filter(claim -> isJournalLost.test(claim.session()))
            .map(JournalClaimMarker::journal)
            .collect(Collectors.toCollection(TreeSet::new));
    new LeakedObjectSweep(
            new UncachedMetadataReader(new Client(MetadataConnection.of(mount.meta()))),
            bucket.openBackdated(mount.process(), isOld, AGE.multipliedBy(2)),
            new LeakedObjectSweep.SweepOptions(AGE, true, lost),
            listener,
            TaskProgressListener.NONE)
        .run(Instant.ofEpochSecond(mount.process().now().getSeconds()), IN_MEMORY);
  }

  private final class Client implements FileSystemMetadataClient {
    private final MetadataConnection connection;

    Client(MetadataConnection connection) {
      this.connection = connection;
    }

    @Override
    public List<Session> sessions() throws IOException {
      ListFsRequest.Builder list = ListFsRequest.newBuilder().setName(Scenario.FILE_SYSTEM);
      return mount
          .admin()
          .coordinate(CoordinateRequest.newBuilder().setListFs(list))
          .getFileSystems(0)
          .getSessionsList();
    }

    @Override
    public Routing routing() {
      return connection.routing();
    }

    @Override
    public Routing latestRouting() throws IOException {
      return connection.latestRouting();
    }

    @Override
    public CompletableFuture<ReadReply> read(int group, ReadRequest.Builder request) {
      try {
        interruption.before(group, request);
      } catch (IOException e) {
        throw new AssertionError("an interruption of gc has failed", e);
      }
      CompletableFuture<ReadReply> reply = connection.read(group, request);
      mount.process().join(reply.handle((done, failure) -> true));
      return reply;
    }

    @Override
    public Scheduler scheduler() {
      return connection.scheduler();
    }
  }
}
