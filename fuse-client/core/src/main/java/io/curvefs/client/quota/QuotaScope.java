package io.curvefs.client.quota;

import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.usage.QuotaClient;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.posix.QuotaOwners;
import io.curvefs.proto.QuotaOwner;
import io.curvefs.proto.QuotaUse;
import java.time.Duration;
import java.util.List;

/** The inodes that one quota limits. */
sealed interface QuotaScope {
  /** Whether the inode counts for the quota while it has a link. */
  boolean covers(Attributes inode);

  /** Returns the committed usage and the limits, which are 0 if there is no such quota. */
  QuotaUse fetch(QuotaClient client, Duration max) throws ErrorCodeException;

  /** Returns the error of an operation that would exceed the quota. */
  ErrorCode refusal();

  record Directory(long id) implements QuotaScope {
    @Override
    public boolean covers(Attributes inode) {
      return inode.extras().getTreesList().contains(id);
    }

    @Override
    public QuotaUse fetch(QuotaClient client, Duration max) throws ErrorCodeException {
      return client
          .count(List.of(id), max)
          .uses()
          .getOrDefault(new InodeId(id), QuotaUse.getDefaultInstance());
    }

    @Override
    public ErrorCode refusal() {
      return id == InodeId.ROOT.value() ? ErrorCode.ENOSPC : ErrorCode.EDQUOT;
    }

    @Override
    public String toString() {
      return "directory " + id;
    }
  }

  record Owner(QuotaOwner owner) implements QuotaScope {
    @Override
    public boolean covers(Attributes inode) {
      return QuotaOwners.of(inode.uid(), inode.gid(), inode.extras()).contains(owner);
    }

    @Override
    public QuotaUse fetch(QuotaClient client, Duration max) throws ErrorCodeException {
      return client.countOwners(List.of(owner), max).of(owner);
    }

    @Override
    public ErrorCode refusal() {
      return ErrorCode.EDQUOT;
    }

    @Override
    public String toString() {
      return QuotaOwners.kindName(owner) + " " + Integer.toUnsignedString(owner.getId());
    }
  }
}
