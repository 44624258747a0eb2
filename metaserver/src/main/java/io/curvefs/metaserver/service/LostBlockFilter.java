package io.curvefs.metaserver.service;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.metaserver.group.ReuseRecordDispatcher;
import io.curvefs.metaserver.state.BlockRangeProtoConverter;
import io.curvefs.proto.FileChunks;
import io.curvefs.proto.IndexedChunk;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.ReadRequest;
import io.curvefs.runtime.rpc.RpcErrors;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/**
 * Keeps the addresses of blocks that may have been reused out of the responses from which mounts
 * map files. A mount can neither read nor overwrite a block whose address it does not know, so this
 * also protects caches and mounts of the previous release.
 *
 * @param uncompared the volumes that are not yet compared; must be read before the chunks
 */
record LostBlockFilter(ReuseRecordDispatcher records, List<Integer> uncompared) {
  static boolean concerns(ReadRequest request) {
    return request.hasGetChunks()
        || request.hasGetFiles()
        || request.hasOpen()
        || request.getLookup().getWithChunks();
  }

  CompletableFuture<ReadReply> apply(ReadRequest request, ReadReply reply) {
    ErrorCodeException refusal = refusal(reply.getChunksList());
    if (refusal != null) {
      // An open succeeds, so that the file can be truncated.
      return request.hasGetChunks()
          ? RpcErrors.failed(refusal)
          : CompletableFuture.completedFuture(
              reply.toBuilder().clearChunks().clearChunksKnown().build());
    }
    if (reply.getFilesCount() == 0) {
      return CompletableFuture.completedFuture(reply);
    }
    ReadReply.Builder sound = reply.toBuilder().clearFiles();
    for (FileChunks file : reply.getFilesList()) {
      refusal = refusal(file.getChunksList());
      if (refusal == null) {
        sound.addFiles(file);
      } else if (refusal.errorCode() == ErrorCode.BUSY) {
        return RpcErrors.failed(refusal);
      }
    }
    return CompletableFuture.completedFuture(sound.build());
  }

  private @Nullable ErrorCodeException refusal(List<IndexedChunk> chunks) {
    for (IndexedChunk chunk : chunks) {
      if (chunk.getChunk().getLost()) {
        return new ErrorCodeException(
            ErrorCode.EIO,
            "a restore or rebuild has brought this file back, but its blocks may have been overwritten or reused since: delete or overwrite it; 'curvefs fsck' lists all such files");
      }
      for (int volume : uncompared) {
        if (chunk.getChunk().getBlocksList().stream()
            .anyMatch(extent -> BlockRangeProtoConverter.of(extent).volume().value() == volume)) {
          return new ErrorCodeException(
              records.isUnreachable(volume) ? ErrorCode.EIO : ErrorCode.BUSY,
              "the restored files are not yet compared with volume "
                  + volume
                  + ": run 'curvefs fsck' on a host that reaches it");
        }
      }
    }
    return null;
  }
}
