package io.curvefs.client.meta;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.proto.JournalMark;
import io.curvefs.proto.PendingWrite;
import io.curvefs.proto.Timestamp;
import io.curvefs.testing.TestSeed;
import java.util.Random;
import org.junit.jupiter.api.Test;

class InodeDecoderTest {
  private static Timestamp time(Random random) {
    return Timestamp.newBuilder()
        .setSeconds(random.nextLong())
        .setNanos(random.nextInt(1_000_000_000))
        .build();
  }

  @Test
  void an_inode_has_the_attributes_that_its_message_has() {
    for (long seed : TestSeed.range(500)) {
      Random random = new Random(seed);
      Inode.Builder inode = Inode.newBuilder().setId(1 + random.nextInt(1000));
      if (random.nextInt(4) != 0) { // fields that are 0 are left out
        inode
            .setTypeValue(random.nextInt(FileType.values().length + 3))
            .setMode(random.nextInt())
            .setUid(random.nextInt())
            .setGid(random.nextInt())
            .setNlink(random.nextInt())
            .setLength(random.nextLong())
            .setAtime(time(random))
            .setCtime(time(random))
            .setBirthNanos(random.nextLong())
            .setRdev(random.nextInt());
      }
      if (random.nextInt(4) != 0) {
        inode
            .setMtime(time(random))
            .setSymlinkTarget(ByteString.copyFromUtf8("to/" + seed))
            .setParent(random.nextLong())
            .setEntries(random.nextLong())
            .setVersion(random.nextLong())
            .setDataVersion(random.nextLong())
            .setAllocated(random.nextLong())
            .setPoolSet("größer")
            .addJournalMarks(JournalMark.newBuilder().setWriter(random.nextLong()).setSequence(3))
            .addPending(PendingWrite.newBuilder().setWriter(1).setLength(random.nextLong()))
            .addPending(PendingWrite.newBuilder().setWriter(2).setHost("gpu7"))
            .setGeneration(random.nextInt());
      }
      assertThat(InodeDecoder.attributes(inode.build().toByteString()))
          .as("seed %d", seed)
          .isEqualTo(Attributes.of(inode.build()));
    }
  }
}
