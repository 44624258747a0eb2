package io.curvefs.metaserver.service;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.metaserver.state.InlineBlockRows;
import io.curvefs.metaserver.state.InodeContentsReader;
import io.curvefs.metaserver.state.NamespaceRows;
import io.curvefs.proto.InlineBlock;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.ViewInlineBlocks;
import io.curvefs.proto.ViewRead;
import java.util.Objects;

/** Serves reads from frozen rows in which no transaction is unfinished. */
public final class ViewReader {
  private static final int INODES_MAX = 1024;
  private static final int REPLY_BYTES_MAX = 1 << 20;

  private ViewReader() {}

  public static ReadReply read(NamespaceRows rows, ViewRead read) throws ErrorCodeException {
    return switch (read.getKindCase()) {
      case NAMES -> DirectoryPageReader.names(rows, read.getNames());
      case CONTENTS ->
          Objects.requireNonNull(
              new InodeContentsReader(rows.view(), rows.fileSystem()).read(read.getContents()));
      case CHUNKS -> NamespaceReadService.chunks(rows, read.getChunks());
      case XATTR_NAMES -> NamespaceReadService.xattrNames(rows, read.getXattrNames());
      case XATTR -> NamespaceReadService.xattr(rows, read.getXattr());
      case INLINE_BLOCKS ->
          inlineBlocks(new InlineBlockRows(rows.view(), rows.fileSystem()), read.getInlineBlocks());
      case RENEW, RELEASE, KIND_NOT_SET -> throw new ErrorCodeException(ErrorCode.BAD_REQUEST);
    };
  }

  private static ReadReply inlineBlocks(InlineBlockRows rows, ViewInlineBlocks get)
      throws ErrorCodeException {
    if (get.getInodesCount() > INODES_MAX) {
      throw new ErrorCodeException(
          ErrorCode.BAD_REQUEST, "at most " + INODES_MAX + " inodes at once");
    }
    ReadReply.Builder reply = ReadReply.newBuilder();
    int finished = 0;
    int bytes = 0;
    long after = get.getAfterSlice();
    while (finished < get.getInodesCount() && bytes < REPLY_BYTES_MAX) {
      InlineBlock block = rows.next(get.getInodes(finished), after);
      if (block == null) {
        finished++;
        after = 0;
      } else {
        reply.addInlineBlocks(block);
        bytes += block.getSerializedSize();
        after = block.getSlice();
      }
    }
    return reply.setIdsProcessed(finished).build();
  }
}
