package io.curvefs.cli.copy;

import static java.nio.charset.StandardCharsets.ISO_8859_1;

import com.google.protobuf.ByteString;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.client.tree.copy.CopyRules;
import io.curvefs.proto.Xattr;
import io.curvefs.runtime.libc.Errno;
import io.curvefs.runtime.libc.LibC;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Objects;
import java.util.function.ToLongFunction;
import org.jspecify.annotations.Nullable;

/** Reads the extended attributes of a local file. Does not follow a symbolic link. */
final class LocalXattrs implements XattrSource {
  private static final int USUAL_BYTES = 512;

  /** The maximum size of a value, and of the list of names; see xattr(7). */
  private static final int BYTES_MAX = 64 << 10;

  private final byte[] path;

  LocalXattrs(Path path) {
    this.path = FileNameCodec.cString(path);
  }

  @Override
  public ByteString acl(String kind) throws IOException {
    return Objects.requireNonNullElse(
        get(ByteString.copyFromUtf8(ACL_PREFIX + kind)), ByteString.EMPTY);
  }

  @Override
  public List<Xattr> userXattrs() throws IOException {
    ByteString names = read(into -> LibC.INSTANCE.llistxattr(path, into, into.length));
    if (names == null || names.isEmpty()) {
      return List.of();
    }
    List<Xattr> xattrs = new ArrayList<>();
    for (String text : names.toString(ISO_8859_1).split("\0", -1)) {
      ByteString name = ByteString.copyFrom(text, ISO_8859_1);
      ByteString value = text.startsWith(CopyRules.XATTR_PREFIX) ? get(name) : null;
      if (value != null) {
        xattrs.add(Xattr.newBuilder().setName(name).setValue(value).build());
      }
    }
    return xattrs;
  }

  boolean supportsAcls() {
    byte[] name = FileNameCodec.bytes(ACL_PREFIX + "access\0");
    return LibC.INSTANCE.lgetxattr(path, name, new byte[0], 0) >= 0
        || Errno.last() != Errno.EOPNOTSUPP;
  }

  /** Returns null if the file has no such attribute. */
  @Nullable ByteString get(ByteString name) throws IOException {
    byte[] terminated = Arrays.copyOf(name.toByteArray(), name.size() + 1);
    return read(into -> LibC.INSTANCE.lgetxattr(path, terminated, into, into.length));
  }

  private static @Nullable ByteString read(ToLongFunction<byte[]> call) throws IOException {
    byte[] value = new byte[USUAL_BYTES];
    long length = call.applyAsLong(value);
    if (length < 0 && Errno.last() == Errno.ERANGE) {
      value = new byte[BYTES_MAX];
      length = call.applyAsLong(value);
    }
    if (length >= 0) {
      return ByteString.copyFrom(value, 0, (int) length);
    }
    int errno = Errno.last();
    if (errno != Errno.ENODATA && errno != Errno.EOPNOTSUPP) {
      throw new IOException(Errno.text(errno));
    }
    return null;
  }
}
