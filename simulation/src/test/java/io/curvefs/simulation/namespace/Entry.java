package io.curvefs.simulation.namespace;

import com.google.protobuf.ByteString;
import io.curvefs.id.InodeId;

/** A name in a directory, which may or may not exist. */
record Entry(InodeId parent, String name) {
  ByteString bytes() {
    return ByteString.copyFromUtf8(name);
  }

  @Override
  public String toString() {
    return parent + "/" + name;
  }
}
