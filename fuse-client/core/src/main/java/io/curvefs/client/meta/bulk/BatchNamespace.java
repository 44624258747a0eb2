package io.curvefs.client.meta.bulk;

import com.google.protobuf.ByteString;
import io.curvefs.client.meta.session.MutationResult;
import io.curvefs.client.meta.session.MutationSender.MutationCall;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.CreateBatch;
import io.curvefs.proto.MutateRequest;
import java.util.List;
import org.jspecify.annotations.Nullable;

/** The namespace that batches change. It keeps the mount's caches current. Thread-safe. */
public interface BatchNamespace {
  /**
   * Updates the caches after a batch of creates.
   *
   * @param changed null if the batch failed, and may have been applied
   */
  void created(CreateBatch batch, @Nullable MutationResult changed);

  /**
   * Runs a batch of removals and updates the caches, also if it fails: it may have been applied.
   */
  MutationResult removeEntries(
      InodeId parent, List<BatchRemover.NamedInode> entries, MutationCall batch)
      throws ErrorCodeException;

  /** Forgets an entry that a batch may have moved, and the attributes that change with it. */
  void swapped(InodeId parent, ByteString name);

  /** Starts a request that removes entries of a directory. */
  MutateRequest.Builder newRemoval(InodeId parent) throws ErrorCodeException;
}
