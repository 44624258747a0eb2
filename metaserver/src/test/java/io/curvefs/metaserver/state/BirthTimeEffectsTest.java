package io.curvefs.metaserver.state;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.posix.BirthTimes;
import io.curvefs.proto.Create;
import io.curvefs.proto.CreateBatch;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.proto.MutateRequest;
import io.curvefs.proto.NewEntry;
import java.util.OptionalLong;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Which birth time a new inode gets, alone and in a batch. */
class BirthTimeEffectsTest {
  private final Machine machine = new Machine(1);

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void it_is_the_time_of_the_request_unless_one_is_given(boolean inBatch) throws Exception {
    assertThat(birthOfNew("new", OptionalLong.empty(), inBatch))
        .isEqualTo(BirthTimes.nanos(machine.time()))
        .isPositive();
    assertThat(birthOfNew("loaded", OptionalLong.of(7), inBatch)).isEqualTo(7);
    assertThat(birthOfNew("old", OptionalLong.of(BirthTimes.UNKNOWN), inBatch)).isZero();
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void none_is_stored_while_a_replica_of_the_previous_release_may_run(boolean inBatch)
      throws Exception {
    machine.recordsBirth = false;

    assertThat(birthOfNew("new", OptionalLong.empty(), inBatch)).isZero();
    assertThat(birthOfNew("loaded", OptionalLong.of(7), inBatch)).isZero();
  }

  private long birthOfNew(String text, OptionalLong given, boolean inBatch)
      throws ErrorCodeException {
    ByteString name = ByteString.copyFromUtf8(text);
    MutateRequest.Builder request = MutateRequest.newBuilder();
    if (inBatch) {
      NewEntry.Builder entry =
          NewEntry.newBuilder()
              .setName(name)
              .setInode(Inode.newBuilder().setType(FileType.REGULAR));
      given.ifPresent(entry::setBirthNanos);
      request.setCreateBatch(
          CreateBatch.newBuilder().setParent(InodeId.ROOT.value()).addEntries(entry));
    } else {
      Create.Builder create =
          Create.newBuilder()
              .setParent(InodeId.ROOT.value())
              .setName(name)
              .setType(FileType.REGULAR);
      given.ifPresent(create::setBirthNanos);
      request.setCreate(create);
    }
    machine.execute(request);
    NamespaceRows rows = machine.namespace();
    return rows.inode(new InodeId(rows.dentry(InodeId.ROOT, name).getChild())).getBirthNanos();
  }
}
