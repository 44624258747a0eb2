package io.curvefs.client.vfs;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.error.ErrorCode;
import io.curvefs.id.InodeId;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Quota;
import java.io.IOException;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** The kernel keeps inodes, and programs keep files open, that the mount's cache has let go. */
@Timeout(120)
class QuotaEnforcerTest extends OnLocalMount {
  private InodeId tree;

  private InodeId make(InodeId parent, String name, FileType type) throws IOException {
    return vfs.entries().make(CALLER, parent, name(name), type, 0755, 0).id();
  }

  private void limit(Quota.Builder quota) throws IOException {
    tree = make(root, "tree", FileType.DIRECTORY);
    mount.meta.quotas().set(tree, quota.build());
    mount.namespace.freshAttributes(tree);
  }

  @Test
  void a_create_in_a_forgotten_directory_is_held_to_its_quota() throws IOException {
    limit(Quota.newBuilder().setInodesMax(1));
    make(tree, "first", FileType.REGULAR);

    vfs.invalidateCaches();

    assertThat(refusal(() -> make(tree, "second", FileType.REGULAR))).isEqualTo(ErrorCode.EDQUOT);
  }

  @Test
  void a_rename_into_a_forgotten_directory_is_held_to_its_quota() throws IOException {
    limit(Quota.newBuilder().setBytesMax(100));
    write(root, "big", random(1, 101));

    vfs.invalidateCaches();

    assertThat(refusal(() -> vfs.entries().rename(root, name("big"), tree, name("big"))))
        .isEqualTo(ErrorCode.EDQUOT);
  }

  @Test
  void a_write_to_a_forgotten_file_is_held_to_its_quota() throws IOException {
    limit(Quota.newBuilder().setBytesMax(100));
    long file = vfs.handles().createOpen(CALLER, tree, name("file"), 0644).handle();

    vfs.invalidateCaches();

    ErrorCode refusal = refusal(() -> vfs.writes().write(file, 0, random(1, 101)));
    vfs.handles().release(file);
    assertThat(refusal).isEqualTo(ErrorCode.EDQUOT);
  }

  @Test
  void uncommitted_bytes_of_a_forgotten_file_still_count() throws IOException {
    limit(Quota.newBuilder().setBytesMax(100));
    long first = vfs.handles().createOpen(CALLER, tree, name("first"), 0644).handle();
    vfs.writes().write(first, 0, random(1, 60));

    vfs.invalidateCaches();

    long second = vfs.handles().createOpen(CALLER, tree, name("second"), 0644).handle();
    ErrorCode refusal = refusal(() -> vfs.writes().write(second, 0, random(2, 60)));
    vfs.handles().release(first);
    vfs.handles().release(second);
    assertThat(refusal).isEqualTo(ErrorCode.EDQUOT);
  }
}
