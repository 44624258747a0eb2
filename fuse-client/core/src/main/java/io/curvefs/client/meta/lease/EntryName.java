package io.curvefs.client.meta.lease;

import com.google.protobuf.ByteString;
import io.curvefs.id.InodeId;

/** Identifies a directory entry. */
public record EntryName(InodeId parent, ByteString name) {}
