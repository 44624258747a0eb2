package io.curvefs.client.vfs;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.curvefs.client.meta.MetaOptions;
import io.curvefs.client.state.MountState;
import io.curvefs.client.state.RequestScope;
import io.curvefs.client.testing.LocalCluster;
import io.curvefs.client.testing.LocalMount;
import io.curvefs.id.InodeId;
import io.curvefs.runtime.time.WallClock;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.lang.reflect.Field;
import java.lang.reflect.Modifier;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.time.Duration;
import java.util.IdentityHashMap;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.FutureTask;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Holds each monitor that exists once in a mount, while another thread reads a cached file. */
@Timeout(180)
class CachedPathLocksTest {
  private static final ByteString NAME = ByteString.copyFromUtf8("sample");
  private static final int BYTES = 4096;
  private static final int RETRIES_MAX = 600;
  private static final MetaOptions LEASED =
      new MetaOptions(
          Duration.ofSeconds(1),
          Duration.ofSeconds(1),
          Duration.ZERO,
          Duration.ZERO,
          Duration.ofMinutes(1),
          MetaOptions.KNOWN_FILES,
          true,
          null);

  @Test
  void a_cached_lookup_getattr_open_read_and_close_take_no_mount_wide_monitor(
      @TempDir Path directory) throws Exception {
    try (LocalCluster cluster = LocalCluster.start(directory, 1, 3)) {
      cluster.createFileSystem("fs");
      try (LocalMount mount = new LocalMount(cluster, "fs", LEASED, MountState.inMemory())) {
        long handle =
            mount
                .vfs
                .handles()
                .createOpen(new CallerIdentity(0, 0), InodeId.ROOT, NAME, 0644)
                .handle();
        mount.vfs.writes().write(handle, 0, ByteBuffer.allocate(BYTES));
        mount.vfs.handles().release(handle);
        IdentityHashMap<Object, String> monitors = new IdentityHashMap<>();
        collect(mount, "mount", monitors);
        assertThat(monitors.keySet()).contains(mount.buffer).hasSizeGreaterThan(100);
        ByteArrayOutputStream control = new ByteArrayOutputStream();
        assertThat(blocks(control, control::size)).as("a synchronized method").isTrue();

        // Repeated, because the file is not cached while the mount has no lease.
        for (int retries = 0; !monitors.isEmpty() && retries < RETRIES_MAX; retries++) {
          Thread.sleep(retries == 0 ? 0 : 100);
          read(mount);
          for (Object monitor : List.copyOf(monitors.keySet())) {
            if (!blocks(monitor, () -> read(mount))) {
              monitors.remove(monitor);
            }
          }
        }
        assertThat(monitors.values()).as("monitors that the cached path takes").isEmpty();
      }
    }
  }

  /** Follows the fields of our classes. Stripes and per-file objects are behind collections. */
  private static void collect(Object object, String path, IdentityHashMap<Object, String> found)
      throws IllegalAccessException {
    if (found.putIfAbsent(object, path) != null
        || !object.getClass().getName().startsWith("io.curvefs.")) {
      return;
    }
    for (Field field : object.getClass().getDeclaredFields()) {
      if (!field.getType().isPrimitive() && !Modifier.isStatic(field.getModifiers())) {
        field.setAccessible(true);
        Object value = field.get(object);
        if (value != null) {
          collect(value, path + "." + field.getName(), found);
        }
      }
    }
  }

  /**
   * Whether the action has to wait while the monitor is held. It runs to its end in either case.
   */
  private static boolean blocks(Object monitor, Callable<?> action) throws Exception {
    FutureTask<?> task = new FutureTask<>(action);
    Thread thread = new Thread(task);
    boolean isBlocked;
    synchronized (monitor) {
      thread.start();
      do {
        thread.join(1);
      } while (thread.getState() == Thread.State.RUNNABLE);
      isBlocked = !task.isDone();
    }
    task.get();
    return isBlocked;
  }

  private static InodeId read(LocalMount mount) throws IOException {
    Vfs vfs = mount.vfs;
    RequestScope request = vfs.state().beginRequest(1, false);
    vfs.attributes().get(InodeId.ROOT);
    InodeId inode = vfs.paths().lookup(InodeId.ROOT, NAME).id();
    vfs.paths()
        .entryTimeouts(KernelNodes.ROOT, WallClock.SYSTEM.now(), false)
        .grant(NAME, vfs.attributes().get(inode));
    mount.namespace.pinName(InodeId.ROOT, NAME, inode, null, () -> {});
    long handle = vfs.requests().open(inode, OpenFlags.READ_ONLY, 1).handle();
    vfs.requests().finishOpen(new OpenResult(handle, true, true), OpenFlags.READ_ONLY);
    vfs.requests().getattrForRead(inode, handle);
    ByteBuffer data = ByteBuffer.allocate(BYTES);
    vfs.requests().read(new FileRequests.Io(1, inode, handle, 0, OpenFlags.READ_ONLY, true), data);
    assertThat(data.position()).isEqualTo(BYTES);
    mount.pool.release(mount.pool.acquire(Duration.ZERO)); // as a read from the disk cache does
    vfs.writes().flushOnClose(handle);
    vfs.handles().release(handle);
    assertThat(vfs.reads().readUnopened(inode, 0, ByteBuffer.allocate(BYTES))).isEqualTo(BYTES);
    request.end();
    return inode;
  }
}
