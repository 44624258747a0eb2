package io.curvefs.client.file;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.runtime.time.Scheduler;
import java.lang.reflect.Proxy;
import java.util.concurrent.CountDownLatch;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

class FileIoRegistryTest {
  private static final int FILES = 40;

  private final CountDownLatch waiting = new CountDownLatch(FILES);

  /** A file whose bytes are lost, once all others have been waiting for metaservers too. */
  private FileIo file(InodeId inode) {
    return (FileIo)
        Proxy.newProxyInstance(
            getClass().getClassLoader(),
            new Class<?>[] {FileIo.class},
            (proxy, method, arguments) -> {
              if (!method.getName().equals("makeDurable")) {
                return inode;
              }
              waiting.countDown();
              waiting.await();
              throw new ErrorCodeException(ErrorCode.BUSY, "inode " + inode.value());
            });
  }

  @Test
  @Timeout(value = 120, threadMode = Timeout.ThreadMode.SEPARATE_THREAD)
  void all_files_wait_for_metaservers_side_by_side() {
    FileIoRegistry<FileIo> contents = new FileIoRegistry<>(this::file, file -> {}, file -> true);
    for (int i = 0; i < FILES; i++) {
      contents.open(new InodeId(100 + i));
    }
    assertThat(contents.flushAll(Scheduler.SYSTEM, FileIo::makeDurable).values())
        .hasSize(FILES)
        .contains("inode 100", "inode 139");
  }
}
