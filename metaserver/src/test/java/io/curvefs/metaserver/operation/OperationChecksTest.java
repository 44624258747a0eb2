package io.curvefs.metaserver.operation;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.Dentry;
import io.curvefs.proto.FileType;
import java.lang.reflect.Proxy;
import org.junit.jupiter.api.Test;

class OperationChecksTest {
  private static final Dentry READ =
      Dentry.newBuilder().setChild(7).setType(FileType.DIRECTORY).build();

  /** Checks an entry whose inode is gone, when the name has the given entry, or none. */
  private static void checkRemovedDirectory(Dentry current) throws Exception {
    MutationPlanningContext context =
        (MutationPlanningContext)
            Proxy.newProxyInstance(
                MutationPlanningContext.class.getClassLoader(),
                new Class<?>[] {MutationPlanningContext.class},
                (proxy, method, arguments) -> method.getName().equals("dentry") ? current : null);
    OperationChecks.requireEmptyDirectory(
        context, InodeId.ROOT, ByteString.copyFromUtf8("d"), READ);
  }

  @Test
  void a_directory_that_was_removed_or_replaced_during_planning_causes_a_retry() {
    assertThatThrownBy(() -> checkRemovedDirectory(null)).isInstanceOf(RowLockedException.class);
    assertThatThrownBy(() -> checkRemovedDirectory(READ.toBuilder().setChild(8).build()))
        .isInstanceOf(RowLockedException.class);
  }

  @Test
  void a_dangling_entry_fails_instead_of_being_retried() {
    assertThatThrownBy(() -> checkRemovedDirectory(READ))
        .isInstanceOfSatisfying(
            ErrorCodeException.class, e -> assertThat(e.errorCode()).isEqualTo(ErrorCode.ENOENT));
  }
}
