package io.curvefs.runtime.auth;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.curvefs.proto.Grant;
import io.curvefs.proto.KeyMaterial;
import io.curvefs.proto.TokenContent;
import io.curvefs.runtime.io.Checksums;
import io.curvefs.testing.FuzzTarget;
import java.nio.ByteBuffer;
import java.util.Base64;
import java.util.List;
import org.junit.jupiter.api.Test;

/** Reads the input as a token file, and as the content of a token with a correct checksum. */
class TokenFuzzTest extends FuzzTarget {
  private static final ClusterKey KEY =
      new ClusterKey(KeyMaterial.newBuilder().setSecret(ByteString.copyFromUtf8("secret")).build());
  private static final AccessToken TOKEN =
      KEY.issue(
          Grant.newBuilder().setId(5).setFileSystemName("train").setExpires(1_800_000_000).build(),
          List.of("meta:6700", "[::1]:6701"));

  @Override
  protected List<byte[]> seeds() {
    return List.of(
        TOKEN.content().toByteArray(),
        ("# train\n\"" + TOKEN.text() + "\"\r\n").getBytes(ISO_8859_1));
  }

  @Override
  protected boolean parse(byte[] input) {
    byte[] framed =
        ByteBuffer.allocate(input.length + Integer.BYTES)
            .put(input)
            .putInt(Checksums.crc32c(ByteBuffer.wrap(input)))
            .array();
    String file =
        new String(input, ISO_8859_1)
            + "\n"
            + AccessToken.PREFIX
            + Base64.getUrlEncoder().encodeToString(framed);
    List<AccessToken> tokens = ParsedTokens.parse(file, "file").tokens();
    for (AccessToken token : tokens) {
      assertThat(AccessToken.parse(token.text()).grant()).isEqualTo(token.grant());
    }
    return !tokens.isEmpty();
  }

  @Test
  void a_token_without_a_readable_grant_is_malformed() throws Exception {
    TokenContent.Builder content = TOKEN.content().toBuilder();
    content.getSignedBuilder().setGrant(ByteString.fromHex("ff"));
    assertThat(accepts(content.build().toByteArray())).isFalse();
    assertThat(accepts(new byte[] {0x0a, 0})).isFalse();
  }
}
