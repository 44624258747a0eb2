package io.curvefs.cli.copy;

import static java.nio.charset.StandardCharsets.ISO_8859_1;

import com.google.protobuf.ByteString;
import io.curvefs.proto.Xattr;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** The ACLs and user attributes of an archive's entry, as GNU tar, bsdtar and star record them. */
record PaxXattrs(PaxRecords pax, AclTextParser parser) implements XattrSource {
  private static final Pattern ESCAPE = Pattern.compile("%(\\p{XDigit}{2})");

  /** Prefers the binary form, which has ids where the text may have only names. */
  @Override
  public ByteString acl(String kind) throws IOException {
    String binary = pax.text(PaxRecords.XATTR + ACL_PREFIX + kind, "");
    return binary.isEmpty() ? parser.parse(pax.text("SCHILY.acl." + kind, "")) : bytes(binary);
  }

  @Override
  public List<Xattr> userXattrs() {
    List<Xattr> xattrs = new ArrayList<>();
    pax.userXattrs()
        .forEach(
            (name, value) ->
                xattrs.add(
                    Xattr.newBuilder()
                        .setName(bytes(unescape(name)))
                        .setValue(bytes(value))
                        .build()));
    return xattrs;
  }

  private static String unescape(String name) {
    return ESCAPE
        .matcher(name)
        .replaceAll(
            code ->
                Matcher.quoteReplacement(Character.toString(Integer.parseInt(code.group(1), 16))));
  }

  private static ByteString bytes(String text) {
    return ByteString.copyFrom(text, ISO_8859_1);
  }
}
