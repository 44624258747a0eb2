package io.curvefs.runtime.auth;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.curvefs.proto.Grant;
import io.curvefs.proto.KeyMaterial;
import io.curvefs.proto.SignedGrant;
import io.curvefs.runtime.auth.TokenSource.Keyring;
import java.io.IOException;
import java.nio.charset.Charset;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.security.SecureRandom;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Tokens as text, and in the files that people keep them in. */
class AccessTokenTest {
  private static final ClusterKey KEY =
      new ClusterKey(
          KeyMaterial.newBuilder()
              .setCertificate(ByteString.copyFromUtf8("certificate"))
              .setSecret(ByteString.copyFromUtf8("0123456789abcdef0123456789abcdef"))
              .build());
  private static final Grant GRANT =
      Grant.newBuilder()
          .setId(0xabcdef012345L)
          .setFileSystem(7)
          .setFileSystemName("train")
          .setReadOnly(true)
          .setExpires(1_800_000_000)
          .build();
  private static final AccessToken TOKEN = KEY.issue(GRANT, List.of("meta:6700"));

  @TempDir Path directory;

  @Test
  void its_text_is_frozen() {
    String frozen =
        "curvefs1_ChAD1m3QiDXByj8SjM6s0fMaEi0KGQjFxoT43vkqEAcaBXRyYWluIAEogKSn2gYSEI6oo3Gz2P-llaYjr7FkfVgaCW1ldGE6NjcwMGJs6j4";
    assertThat(TOKEN.text()).isEqualTo(frozen);
    assertThat(AccessToken.parse(frozen).grant()).isEqualTo(GRANT);
    assertThat(KEY.hasSigned(AccessToken.parse(frozen).content().getSigned())).isTrue();
  }

  @Test
  void one_that_is_cut_off_or_mistyped_anywhere_is_none() {
    String text = TOKEN.text();
    for (int at = 0; at < text.length() - 1; at++) { // the last letter has bits to spare
      String cut = text.substring(0, at);
      String mistyped = cut + (text.charAt(at) == 'x' ? 'y' : 'x') + text.substring(at + 1);
      assertThatThrownBy(() -> AccessToken.parse(cut)).isInstanceOf(IllegalArgumentException.class);
      assertThatThrownBy(() -> AccessToken.parse(mistyped))
          .isInstanceOf(IllegalArgumentException.class);
    }
  }

  @Test
  void its_holder_cannot_give_it_more_rights_nor_take_it_elsewhere() {
    SignedGrant signed = TOKEN.content().getSigned();
    assertThat(
            KEY.hasSigned(
                signed.toBuilder()
                    .setGrant(GRANT.toBuilder().clearReadOnly().build().toByteString())
                    .build()))
        .isFalse();
    assertThat(KEY.hasSigned(signed.toBuilder().clearProof().build())).isFalse();
    assertThat(ClusterKey.generate(new SecureRandom()).hasSigned(signed)).isFalse();
  }

  @Test
  void a_file_is_read_however_an_editor_has_saved_it() throws IOException {
    Path file = directory.resolve("token");
    String text = TOKEN.text();
    for (String saved :
        List.of(
            text, "\uFEFF" + text + "\r\n", "# für Åsa und uns\n\n  \"" + text + "\"\t# ours\r")) {
      for (Charset charset :
          List.of(StandardCharsets.UTF_8, StandardCharsets.UTF_16LE, StandardCharsets.UTF_16BE)) {
        boolean needsMark = !charset.equals(StandardCharsets.UTF_8) && !saved.startsWith("\uFEFF");
        Files.writeString(file, (needsMark ? "\uFEFF" : "") + saved, charset);
        assertThat(new TokenSource.FileSource(file).read()).containsExactly(TOKEN);
      }
    }
  }

  @Test
  void what_is_wrong_with_a_given_one_is_said_without_the_secret() throws IOException {
    Path file = directory.resolve("token");
    TokenSource source = new TokenSource.FileSource(file);
    assertThatThrownBy(source::read).hasMessage("no token in " + file + ": there is no such file");
    Files.writeString(file, "\n");
    assertThatThrownBy(source::read).hasMessageContaining("ask your administrator");
    Files.writeString(file, TOKEN.text().substring(0, 60));
    assertThatThrownBy(source::read)
        .hasMessageContaining("truncated")
        .hasMessageNotContaining("curvefs1_");
    assertThat(TOKEN).hasToString("token abcdef012345");
  }

  @Test
  void a_damaged_token_is_reported_with_its_file_line_and_cause() throws IOException {
    Path file = directory.resolve("tokens");
    Keyring keyring = new Keyring(List.of(directory));
    String text = TOKEN.text();
    Map<String, String> causes =
        Map.of(
            text.substring(0, 60),
            "it is truncated or mistyped",
            "CURVEFS_TOKEN=" + text,
            "other text precedes it",
            text + text,
            "the line has more than one token",
            text.substring(20),
            "it does not start with curvefs1_");
    for (Map.Entry<String, String> damage : causes.entrySet()) {
      Files.writeString(file, "# ours\r\n\r\n" + damage.getKey() + "\n" + text + "\n");
      String expected = file + ", line 3: invalid token (" + damage.getValue() + ")";

      assertThatThrownBy(new TokenSource.FileSource(file)::read).hasMessageStartingWith(expected);
      assertThat(keyring.skippedLines()).containsExactly(expected);
      assertThat(keyring.read()).containsExactly(TOKEN);
    }
  }

  @Test
  void a_file_in_another_encoding_is_reported() throws IOException {
    Path file = directory.resolve("tokens");
    Files.writeString(file, TOKEN.text() + "\n# für uns", StandardCharsets.ISO_8859_1);
    String expected = file + ", line 2: invalid UTF-8: save the file as UTF-8";

    assertThatThrownBy(new TokenSource.FileSource(file)::read).hasMessage(expected);
    assertThat(new Keyring(List.of(directory)).skippedLines()).containsExactly(expected);
  }

  @Test
  void a_token_is_appended_in_the_encoding_of_its_file() throws IOException {
    Path file = Files.writeString(directory.resolve("tokens"), "# ours", StandardCharsets.UTF_16);

    Keyring.append(file, TOKEN, "new");

    assertThat(new TokenSource.FileSource(file).read()).containsExactly(TOKEN);
  }

  @Test
  void a_host_finds_what_was_kept_beside_what_is_damaged() throws IOException {
    Keyring keyring = new Keyring(List.of(directory.resolve("own"), directory));
    AccessToken other = KEY.issue(Grant.newBuilder().setId(1).build(), List.of());
    Files.writeString(directory.resolve("tokens"), "rubbish");
    Keyring.append(directory.resolve("tokens"), TOKEN, "two\nlines");
    Keyring.append(keyring.fileFor("name"), other, "");

    assertThat(keyring.read()).containsExactly(other, TOKEN);
    assertThat(
            PosixFilePermissions.toString(Files.getPosixFilePermissions(keyring.fileFor("name"))))
        .isEqualTo("rw-------");
  }
}
