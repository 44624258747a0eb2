package io.curvefs.client.vfs;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.curvefs.client.meta.session.MetadataReader;
import io.curvefs.client.testing.LocalCluster;
import io.curvefs.client.testing.LocalMount;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.SplittableRandom;
import org.assertj.core.api.ThrowableAssert.ThrowingCallable;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.io.TempDir;

/** Gives each test a new file system in a bucket, mounted within this JVM. */
abstract class OnLocalMount {
  static final CallerIdentity CALLER = new CallerIdentity(1000, 1000);

  /** Entries of a directory that is listed in several requests. */
  static final int PAGES_AND_MORE = MetadataReader.LIST_PAGE + 200;

  static LocalCluster cluster;
  static int number;

  LocalMount mount;
  Vfs vfs;
  InodeId root;
  String fileSystem;

  @BeforeAll
  static void startCluster(@TempDir Path directory) throws IOException {
    cluster = LocalCluster.start(directory, 1, 3);
  }

  @AfterAll
  static void stopCluster() {
    cluster.close();
  }

  @BeforeEach
  void mount() throws IOException {
    fileSystem = "fs" + ++number;
    cluster.createFileSystem(fileSystem);
    mount = new LocalMount(cluster, fileSystem);
    vfs = mount.vfs;
    root = vfs.root();
  }

  @AfterEach
  void unmount() throws IOException {
    assertThat(vfs.openHandles()).isZero();
    mount.close();
  }

  static ByteString name(String text) {
    return ByteString.copyFromUtf8(text);
  }

  static ByteBuffer random(long seed, int bytes) {
    byte[] content = new byte[bytes];
    new SplittableRandom(seed).nextBytes(content);
    return ByteBuffer.wrap(content);
  }

  static ErrorCode refusal(ThrowingCallable call) {
    try {
      call.call();
    } catch (ErrorCodeException e) {
      return e.errorCode();
    } catch (Throwable e) {
      throw new AssertionError(e);
    }
    return null;
  }

  void write(InodeId parent, String file, ByteBuffer content) throws IOException {
    OpenResult opened = vfs.handles().createOpen(CALLER, parent, name(file), 0644);
    vfs.writes().write(opened.handle(), 0, content);
    vfs.writes().flush(opened.handle());
    vfs.handles().release(opened.handle());
  }

  static ByteBuffer read(Vfs vfs, InodeId inode, long offset, int length) throws IOException {
    OpenResult opened = vfs.handles().open(inode, OpenMode.READ);
    try {
      ByteBuffer dst = ByteBuffer.allocate(length);
      while (dst.hasRemaining()) {
        int count = vfs.reads().read(opened.handle(), offset + dst.position(), dst);
        if (count == 0) {
          break;
        }
      }
      return dst.flip();
    } finally {
      vfs.handles().release(opened.handle());
    }
  }
}
