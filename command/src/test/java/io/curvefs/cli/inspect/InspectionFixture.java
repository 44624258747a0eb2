package io.curvefs.cli.inspect;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.curvefs.admin.inspect.FileObjectRange;
import io.curvefs.admin.inspect.FileSystemMetadataClient;
import io.curvefs.admin.inspect.SessionlessFileSystemReader;
import io.curvefs.admin.inspect.UncachedMetadataReader;
import io.curvefs.admin.support.AdminClient;
import io.curvefs.cli.support.MetaServerRequestCommand;
import io.curvefs.client.cli.Curvefs;
import io.curvefs.client.testing.LocalCluster;
import io.curvefs.client.testing.LocalMount;
import io.curvefs.client.vfs.CallerIdentity;
import io.curvefs.client.vfs.OpenMode;
import io.curvefs.client.vfs.Vfs;
import io.curvefs.id.InodeId;
import io.curvefs.id.SessionId;
import io.curvefs.id.SliceId;
import io.curvefs.objectstore.ObjectKeys;
import io.curvefs.objectstore.ObjectListPage;
import io.curvefs.objectstore.ObjectStore;
import io.curvefs.proto.FileType;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.ReadRequest;
import io.curvefs.proto.Routing;
import io.curvefs.proto.ScanChunks;
import io.curvefs.proto.Session;
import io.curvefs.proto.Slice;
import io.curvefs.runtime.rpc.HostPort;
import io.curvefs.runtime.time.Scheduler;
import io.curvefs.slice.ChunkLayout;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.io.PrintStream;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.SplittableRandom;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.function.BiFunction;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import picocli.CommandLine;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/**
 * A file system of its own for each test, in a cluster of three groups, with a mount, and the ways
 * in which commands look at it.
 */
@Timeout(180)
public abstract class InspectionFixture {
  protected static final CallerIdentity CALLER = new CallerIdentity(1000, 1000);
  protected static final int BLOCK = ChunkLayout.BLOCK_BYTES;

  protected static LocalCluster cluster;
  private static Path directory;
  private static int number;

  protected String fileSystem;
  protected String uuid;
  protected LocalMount mount;
  protected Vfs vfs;
  protected InodeId root;
  protected ObjectStore store;
  protected UncachedMetadataReader reads;
  protected AdminClient client;

  @BeforeAll
  static void startCluster(@TempDir Path temporary) throws IOException {
    directory = temporary;
    cluster = LocalCluster.start(directory, 1, 3);
  }

  @AfterAll
  static void stopCluster() {
    cluster.close();
  }

  @BeforeEach
  protected void mount() throws IOException {
    fileSystem = "asked" + ++number;
    cluster.createFileSystem(fileSystem);
    mount = new LocalMount(cluster, fileSystem);
    vfs = mount.vfs;
    root = vfs.root();
    store = mount.objects;
    uuid = mount.meta.fileSystem().getUuid();
    client = new Connecting().connect();
    reads = new UncachedMetadataReader(new SessionlessFileSystemReader(client, fileSystem));
  }

  private static final class Connecting extends MetaServerRequestCommand {
    Connecting() {
      new CommandLine(this).parseArgs("--meta", servers(), "--no-auth");
    }

    @Override
    public Integer call() {
      return 0;
    }
  }

  @AfterEach
  protected void unmount() throws IOException {
    client.close();
    mount.close();
  }

  /** Goes on in another file system, which keeps what is removed. */
  protected void useTrash() throws IOException {
    unmount();
    cluster.setTrash(3600);
    try {
      mount();
    } finally {
      cluster.setTrash(0);
    }
  }

  private static String servers() {
    return cluster.addresses().stream().map(HostPort::toString).collect(Collectors.joining(","));
  }

  /** What a command has printed. */
  public record Said(int exit, String out, String err) {
    public JsonNode json() {
      return JsonMapper.builder().build().readTree(out);
    }
  }

  protected static Said curvefs(Object... arguments) {
    return run(Stream.concat(Stream.of(arguments), Stream.of("--meta", servers())).toArray());
  }

  public static Said run(Object... arguments) {
    PrintStream out = System.out;
    PrintStream err = System.err;
    ByteArrayOutputStream printed = new ByteArrayOutputStream();
    ByteArrayOutputStream complained = new ByteArrayOutputStream();
    System.setOut(ofThisThread(printed, out));
    System.setErr(ofThisThread(complained, err));
    try {
      int exit = Curvefs.run(withNoAuth(arguments));
      return new Said(
          exit,
          printed.toString(StandardCharsets.UTF_8),
          complained.toString(StandardCharsets.UTF_8));
    } finally {
      System.setOut(out);
      System.setErr(err);
    }
  }

  /** The clusters of unit tests have no authentication, and this user may have tokens of others. */
  private static String[] withNoAuth(Object... arguments) {
    return Stream.of(arguments)
        .map(String::valueOf)
        .flatMap(
            word -> word.matches("--meta(=.*)?") ? Stream.of("--no-auth", word) : Stream.of(word))
        .toArray(String[]::new);
  }

  /** Servers log meanwhile. */
  private static PrintStream ofThisThread(OutputStream own, OutputStream others) {
    Thread thread = Thread.currentThread();
    OutputStream both =
        new OutputStream() {
          @Override
          public void write(int one) throws IOException {
            write(new byte[] {(byte) one}, 0, 1);
          }

          // Surefire sends Maven a message for each write, and JRaft holds locks while it logs.
          @Override
          public void write(byte[] bytes, int offset, int length) throws IOException {
            (Thread.currentThread().equals(thread) ? own : others).write(bytes, offset, length);
          }
        };
    return new PrintStream(both, true, StandardCharsets.UTF_8);
  }

  /** Comes before a request to a group. */
  @FunctionalInterface
  protected interface Meddler {
    void before(int group, ReadRequest.Builder request) throws IOException;
  }

  /** Reads of which each is answered before the next is meddled with. */
  protected UncachedMetadataReader meddled(Meddler meddler) {
    return meddled(meddler, (request, reply) -> reply);
  }

  /** The same with other answers. */
  protected UncachedMetadataReader meddled(
      Meddler meddler, BiFunction<ReadRequest.Builder, ReadReply, ReadReply> answers) {
    FileSystemMetadataClient real = reads.reader();
    return new UncachedMetadataReader(
        new FileSystemMetadataClient() {
          @Override
          public Scheduler scheduler() {
            return real.scheduler();
          }

          @Override
          public Routing routing() {
            return real.routing();
          }

          @Override
          public Routing latestRouting() throws IOException {
            return real.latestRouting();
          }

          @Override
          public List<Session> sessions() throws IOException {
            return real.sessions();
          }

          @Override
          public CompletableFuture<ReadReply> read(int group, ReadRequest.Builder request) {
            try {
              meddler.before(group, request);
            } catch (IOException e) {
              return CompletableFuture.failedFuture(e);
            }
            CompletableFuture<ReadReply> answer = real.read(group, request);
            answer.exceptionally(failure -> null).join();
            return answer.thenApply(reply -> answers.apply(request, reply));
          }
        });
  }

  protected static boolean scansChunks(ReadRequest.Builder request) {
    return request.hasScanChunks() && !request.getScanChunks().getGarbage();
  }

  protected static ByteString name(String text) {
    return ByteString.copyFromUtf8(text);
  }

  protected static byte[] random(long seed, int length) {
    byte[] bytes = new byte[length];
    new SplittableRandom(seed).nextBytes(bytes);
    return bytes;
  }

  protected InodeId directory(InodeId parent, String name) throws IOException {
    return vfs.entries().make(CALLER, parent, name(name), FileType.DIRECTORY, 0755, 0).id();
  }

  /** New directories are born anywhere. */
  protected InodeId directoryIn(int group) throws IOException {
    while (true) {
      InodeId made = directory(root, "in-" + ++number);
      if (reads.groupOf(made) == group) {
        return made;
      }
    }
  }

  protected InodeId write(InodeId parent, String name, byte[] content) throws IOException {
    long handle = vfs.handles().createOpen(CALLER, parent, name(name), 0644).handle();
    InodeId file = vfs.handles().inodeOf(handle);
    vfs.writes().writeFully(handle, 0, ByteBuffer.wrap(content));
    vfs.writes().flush(handle);
    vfs.handles().release(handle);
    return file;
  }

  protected void overwrite(InodeId file, long offset, byte[] content) throws IOException {
    long handle = vfs.handles().open(file, OpenMode.WRITE).handle();
    vfs.writes().writeFully(handle, offset, ByteBuffer.wrap(content));
    vfs.writes().flush(handle);
    vfs.handles().release(handle);
  }

  protected InodeId cloneTo(InodeId original, InodeId parent, String name) throws IOException {
    long to = vfs.handles().createOpen(CALLER, parent, name(name), 0644).handle();
    InodeId copy = vfs.handles().inodeOf(to);
    assertThat(vfs.trees().cloneRange(original, copy, 0, Integer.MAX_VALUE)).isPositive();
    vfs.handles().release(to);
    return copy;
  }

  /** From the bucket. */
  protected byte[] read(InodeId file) throws IOException {
    mount.dropCaches();
    long handle = vfs.handles().open(file, OpenMode.READ).handle();
    try {
      ByteBuffer all = ByteBuffer.allocate((int) vfs.attributes().get(file).length());
      while (all.hasRemaining()) {
        assertThat(vfs.reads().read(handle, all.position(), all)).isPositive();
      }
      return all.array();
    } finally {
      vfs.handles().release(handle);
    }
  }

  /** Returns when the metaservers have done with the file and its objects. */
  protected void removeForGood(InodeId parent, String name) throws IOException {
    InodeId file = vfs.paths().child(parent, name(name));
    mount.meta.opens().reportNow();
    vfs.entries().unlink(parent, name(name));
    ReadRequest.Builder rows =
        ReadRequest.newBuilder().setScanChunks(ScanChunks.newBuilder().setInode(file.value()));
    int group = reads.groupOf(file);
    awaitThat(() -> reads.reader().read(group, rows).join().getScannedCount() == 0);
  }

  /** Returns when no garbage row or retained slice names an object. */
  protected void awaitCollected() throws IOException {
    awaitThat(
        () -> {
          List<Slice> queued = new ArrayList<>();
          reads.scan(
              ScanChunks.newBuilder().setGarbage(true),
              page -> queued.addAll(page.getSlicesList()));
          return queued.isEmpty();
        });
  }

  /** What is waited for. */
  @FunctionalInterface
  protected interface Condition {
    boolean holds() throws IOException;
  }

  protected static void awaitThat(Condition condition) throws IOException {
    while (!condition.holds()) {
      assertThat(Thread.currentThread().isInterrupted()).as("the test's time is over").isFalse();
      LockSupport.parkNanos(TimeUnit.MILLISECONDS.toNanos(20));
    }
  }

  /** The keys of what readers see of a file, in its order. */
  protected List<String> keysOf(InodeId file) throws IOException {
    List<String> keys = new ArrayList<>();
    reads.chunks(
        reads.inode(file),
        chunk ->
            FileObjectRange.of(uuid, chunk.getIndex(), chunk.getChunk())
                .forEach(piece -> keys.add(ObjectKeys.block(piece.object()))));
    return keys.stream().distinct().toList();
  }

  /** Those of all blocks in the bucket. */
  protected List<String> stored() throws IOException {
    return store.list(ObjectKeys.data(uuid), null, 1000).objects().stream()
        .map(ObjectListPage.ListedObject::key)
        .toList();
  }

  /** Where the S3 server keeps an object. */
  protected static Path fileOf(String key) {
    return directory.resolve("s3").resolve(LocalCluster.BUCKET).resolve(key);
  }

  protected String put(String key, int length) throws IOException {
    store.putAndWait(key, List.of(ByteBuffer.wrap(random(length, length))));
    return key;
  }

  /** An object of a session that is long over. */
  protected String leak(int counter) throws IOException {
    return put(ObjectKeys.block(uuid, SliceId.of(new SessionId(7), counter).value(), 0, 100), 100);
  }

  /** So many in the first directory that the bucket is listed directory by directory. */
  protected List<String> leakIntoFirstDirectory() throws IOException {
    List<String> keys = new ArrayList<>();
    for (int counter = 1; keys.size() < 5; counter++) {
      if (ObjectKeys.block(uuid, SliceId.of(new SessionId(7), counter).value(), 0, 1)
          .contains("/data/00/")) {
        keys.add(leak(counter));
      }
    }
    return keys;
  }

  /** Makes all blocks a month old. */
  protected void age() throws IOException {
    for (String key : stored()) {
      Files.setLastModifiedTime(
          fileOf(key), FileTime.from(Instant.now().minus(Duration.ofDays(30))));
    }
  }

  /** A session that has written something is over: that it lives protects nothing any more. */
  protected void mountAnew() throws IOException {
    SessionId session = mount.meta.session();
    mount.close();
    awaitEnd(session);
    mount = new LocalMount(cluster, fileSystem);
    vfs = mount.vfs;
    store = mount.objects;
  }

  protected void awaitEnd(SessionId session) throws IOException {
    awaitThat(
        () ->
            reads.reader().sessions().stream().noneMatch(live -> live.getId() == session.value()));
  }
}
