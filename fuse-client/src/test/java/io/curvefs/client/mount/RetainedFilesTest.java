package io.curvefs.client.mount;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.curvefs.client.state.MountState;
import io.curvefs.client.state.RecordKind;
import io.curvefs.proto.Grant;
import io.curvefs.proto.SignedGrant;
import io.curvefs.proto.TokenContent;
import io.curvefs.runtime.auth.AccessToken;
import io.curvefs.runtime.auth.TokenSource;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class RetainedFilesTest {
  private static final String PROPERTY = "curvefs.test.retained";

  @TempDir Path directory;
  private MountState state = MountState.inMemory();

  @AfterEach
  void clearProperty() {
    System.clearProperty(PROPERTY);
  }

  private RetainedFiles mount() {
    return new RetainedFiles(state, false);
  }

  private RetainedFiles restart() {
    state = state.afterCrash();
    return new RetainedFiles(state, true);
  }

  private RetainedFiles upgrade() throws IOException {
    state = state.afterUpgrade();
    return new RetainedFiles(state, false);
  }

  private AccessToken writeToken(int id, String cluster, String fileSystem) throws IOException {
    Grant grant =
        Grant.newBuilder().setId(id).setFileSystem(1).setFileSystemName(fileSystem).build();
    AccessToken token =
        new AccessToken(
            TokenContent.newBuilder()
                .setCluster(ByteString.copyFromUtf8(cluster))
                .setSigned(SignedGrant.newBuilder().setGrant(grant.toByteString()))
                .build());
    Files.writeString(directory.resolve("tokens"), token.text());
    return token;
  }

  private static List<AccessToken> read(TokenSource source, RetainedFiles files)
      throws IOException {
    return new RetainedTokens(source, "fs", files).read();
  }

  @Test
  void a_restart_gets_the_last_content_of_a_removed_file_until_an_upgrade() throws IOException {
    Path file = Files.writeString(directory.resolve("ca.pem"), "old");
    mount().provide(PROPERTY, file);
    String renewed = "new".repeat(100_000);
    restart().provide(PROPERTY, Files.writeString(file, renewed));
    assertThat(System.getProperty(PROPERTY)).isNull();

    Files.delete(file);
    for (int i = 0; i < 2; i++) {
      restart().provide(PROPERTY, file);
      assertThat(Path.of(System.clearProperty(PROPERTY))).hasContent(renewed);
    }
    assertThat(state.inherited(RecordKind.RETAINED_FILE)).hasSize(1);

    upgrade().provide(PROPERTY, file);
    restart().provide(PROPERTY, file);
    assertThat(System.getProperty(PROPERTY)).isNull();
  }

  @Test
  void a_removed_token_file_fails_an_upgrade_but_no_restart() throws IOException {
    AccessToken token = writeToken(1, "cluster", "fs");
    TokenSource source = TokenSource.of(directory.resolve("tokens"));
    assertThat(read(source, mount())).containsExactly(token);
    Files.delete(directory.resolve("tokens"));

    assertThat(read(source, restart())).containsExactly(token);
    assertThatThrownBy(() -> read(source, upgrade())).hasMessageContaining("no such file");
    assertThat(read(source, restart())).containsExactly(token);
  }

  @Test
  void replaced_tokens_remain_only_as_former_ones_through_upgrades_and_restarts()
      throws IOException {
    TokenSource source = TokenSource.of(directory.resolve("tokens"));
    AccessToken first = writeToken(1, "cluster", "fs");
    read(source, mount());
    AccessToken second = writeToken(2, "cluster", "fs");
    read(source, upgrade());
    AccessToken third = writeToken(3, "cluster", "fs");

    TokenSource tokens = new RetainedTokens(source, "fs", restart());
    assertThat(tokens.read()).containsExactly(third);
    assertThat(tokens.formerTokens()).containsExactly(second, first);

    for (int id = 4; id < 30; id++) {
      writeToken(id, "cluster", "fs");
      tokens.read();
    }
    assertThat(tokens.formerTokens()).hasSize(16).doesNotContain(first);
  }

  @Test
  void a_successor_accepts_a_cluster_without_authentication_only_if_its_mount_did() {
    TokenSource keyring = new TokenSource.Keyring(List.of(directory));
    TokenSource named = TokenSource.of(directory.resolve("tokens"));
    assertThat(successorAllowsNoAuth(keyring)).isTrue();
    assertThat(successorAllowsNoAuth(named.allowingNoAuth(true))).isTrue();
    assertThat(successorAllowsNoAuth(named)).isFalse();

    state.markAuthenticated();

    assertThat(successorAllowsNoAuth(keyring)).isFalse();
    assertThat(successorAllowsNoAuth(keyring.allowingNoAuth(true))).isFalse();
  }

  private boolean successorAllowsNoAuth(TokenSource source) {
    RetainedFiles files = restart();
    TokenSource tokens = MountSessions.successorTokens(source, state.hasAuthenticated());
    return new RetainedTokens(tokens, "fs", files).allowsNoAuth();
  }

  @Test
  void only_a_token_for_the_same_cluster_and_file_system_replaces_a_retained_one()
      throws IOException {
    TokenSource keyring = new TokenSource.Keyring(List.of(directory));
    AccessToken first = writeToken(1, "cluster", "fs");
    assertThat(read(keyring, mount())).containsExactly(first);

    AccessToken otherFileSystem = writeToken(2, "cluster", "other");
    assertThat(read(keyring, restart())).containsExactly(otherFileSystem, first);
    AccessToken replacement = writeToken(3, "cluster", "fs");
    assertThat(read(keyring, restart())).containsExactly(replacement);
    AccessToken otherCluster = writeToken(4, "other", "fs");
    assertThat(read(keyring, restart())).containsExactly(otherCluster, replacement);
  }
}
