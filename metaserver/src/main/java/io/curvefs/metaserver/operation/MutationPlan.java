package io.curvefs.metaserver.operation;

import com.google.protobuf.ByteString;
import io.curvefs.id.InodeId;
import io.curvefs.proto.Dentry;
import io.curvefs.proto.Effect;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.proto.InsertDentry;
import io.curvefs.proto.RemoveDentry;
import io.curvefs.proto.Timestamp;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * The changes that an operation will make.
 *
 * @param steps the effects, each with the partition whose rows it changes
 * @param replyInode the inode whose row is returned in the response
 * @param replyValue the inode to return if that row is in another group
 * @param replyParent the directory whose row is also returned
 * @param needsRenameLock whether the operation moves a directory and must be replanned under the
 *     rename lock
 * @param time the time of the log entry, if it is not that of the request
 */
public record MutationPlan(
    List<PartitionEffect> steps,
    @Nullable InodeId replyInode,
    @Nullable Inode replyValue,
    @Nullable InodeId replyParent,
    boolean needsRenameLock,
    @Nullable Timestamp time) {
  /** Placeholder partition that denotes the group that received the request. */
  public static final int LOCAL_GROUP = -1;

  /** An effect and the partition that it applies to. */
  public record PartitionEffect(int partition, Effect effect) {}

  static Builder builder() {
    return new Builder();
  }

  /** Returns a plan with one effect on an inode, whose row is returned in the response. */
  static MutationPlan of(InodeId inode, Effect.Builder effect) {
    return builder().step(inode, effect).reply(inode, null).build();
  }

  /** Returns a plan that changes nothing and responds with an inode. */
  static MutationPlan noOp(InodeId replyInode, InodeId replyParent) {
    return builder().reply(replyInode, null).parent(replyParent).build();
  }

  static MutationPlan retryWithRenameLock() {
    return new MutationPlan(List.of(), null, null, null, true, null);
  }

  /** Returns a copy of this plan with a step prepended. */
  MutationPlan withFirstStep(PartitionEffect first) {
    List<PartitionEffect> all = new ArrayList<>(steps.size() + 1);
    all.add(first);
    all.addAll(steps);
    return new MutationPlan(
        List.copyOf(all), replyInode, replyValue, replyParent, needsRenameLock, time);
  }

  /** Returns a copy of this plan with the placeholder replaced by the allocated inode ID. */
  public MutationPlan withAllocatedInode(long placeholder, Inode chosen) {
    List<PartitionEffect> resolved = new ArrayList<>();
    for (PartitionEffect step : steps) {
      Effect effect = step.effect;
      if (effect.hasInsertDentry() && effect.getInsertDentry().getChild() == placeholder) {
        InsertDentry insert = effect.getInsertDentry().toBuilder().setChild(chosen.getId()).build();
        effect = Effect.newBuilder().setInsertDentry(insert).build();
      }
      resolved.add(new PartitionEffect(step.partition, effect));
    }
    return new MutationPlan(resolved, replyInode, chosen, replyParent, needsRenameLock, time);
  }

  static final class Builder {
    private final List<PartitionEffect> steps = new ArrayList<>();
    private @Nullable InodeId replyInode;
    private @Nullable Inode replyValue;
    private @Nullable InodeId replyParent;
    private @Nullable Timestamp time;

    Builder step(InodeId where, Effect.Builder effect) {
      return step(where.partition(), effect);
    }

    Builder step(int partition, Effect.Builder effect) {
      steps.add(new PartitionEffect(partition, effect.build()));
      return this;
    }

    /** Adds the step that inserts an entry into {@code parent}, whose row is {@code directory}. */
    Builder insertDentry(
        InodeId parent, Inode directory, ByteString name, long child, FileType type) {
      InsertDentry.Builder insert =
          InsertDentry.newBuilder()
              .setParent(parent.value())
              .setName(name)
              .setChild(child)
              .setType(type)
              .addAllTrees(directory.getExtras().getTreesList());
      return step(parent, Effect.newBuilder().setInsertDentry(insert));
    }

    Builder removeDentry(InodeId parent, ByteString name, Dentry dentry) {
      RemoveDentry.Builder remove =
          RemoveDentry.newBuilder()
              .setParent(parent.value())
              .setName(name)
              .setChild(dentry.getChild())
              .setType(dentry.getType());
      return step(parent, Effect.newBuilder().setRemoveDentry(remove));
    }

    /**
     * Sets the inode to return in the response.
     *
     * @param value the row's expected value, used if the row is in another group
     */
    Builder reply(InodeId inode, @Nullable Inode value) {
      replyInode = inode;
      replyValue = value;
      return this;
    }

    Builder replyValue(Inode value) {
      replyValue = value;
      return this;
    }

    Builder parent(InodeId parent) {
      replyParent = parent;
      return this;
    }

    Builder time(Timestamp entryTime) {
      time = entryTime;
      return this;
    }

    MutationPlan build() {
      return new MutationPlan(List.copyOf(steps), replyInode, replyValue, replyParent, false, time);
    }
  }
}
