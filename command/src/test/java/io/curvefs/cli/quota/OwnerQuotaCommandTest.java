package io.curvefs.cli.quota;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.tuple;

import io.curvefs.cli.inspect.InspectionFixture;
import io.curvefs.client.vfs.CallerIdentity;
import io.curvefs.id.InodeId;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.FileType;
import io.curvefs.proto.MutateRequest;
import io.curvefs.proto.Recount;
import io.curvefs.proto.SplitGroupRequest;
import java.io.IOException;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** {@code curvefs quota} for users and groups. The ids are ones that no host has names for. */
@Tag("extended")
class OwnerQuotaCommandTest extends InspectionFixture {
  private static final int ANN = 61_001;
  private static final int BOB = 61_002;
  private static final int TEAM = 61_050;

  private Said quota(String subcommand, Object... arguments) {
    return curvefs(
        Stream.concat(Stream.of("quota", subcommand, fileSystem), Stream.of(arguments)).toArray());
  }

  private String succeeds(String subcommand, Object... arguments) {
    Said said = quota(subcommand, arguments);
    assertThat(said.exit()).as(said.err()).isZero();
    return said.out();
  }

  private InodeId make(int uid, String name, FileType type) throws IOException {
    return vfs.entries().make(new CallerIdentity(uid, TEAM), root, name(name), type, 0755, 0).id();
  }

  @Test
  void limits_are_set_listed_and_removed_and_a_new_one_starts_from_the_default()
      throws IOException {
    make(ANN, "a", FileType.REGULAR);
    make(ANN, "b", FileType.REGULAR);
    make(BOB, "c", FileType.REGULAR);
    assertThat(succeeds("list", "--owners")).contains("no quotas of users or groups");

    assertThat(succeeds("set", "--default-user", "--bytes", "1M", "--inodes", 1))
        .contains("already over the default: 1;");
    assertThatThrownBy(() -> make(BOB, "d", FileType.REGULAR)).hasMessageContaining("quota");
    assertThat(succeeds("set", "--uid", BOB, "--inodes", 5)).doesNotContain("over");
    make(BOB, "d", FileType.REGULAR);
    assertThat(succeeds("set", "--group", TEAM, "--inodes", 3))
        .contains("group 61050 is already over");

    assertThat(quota("list", "--owners", "--json").json().valueStream())
        .extracting(
            one -> one.get("kind").asString() + " " + one.path("id").asString(""),
            one -> one.get("inodes").asInt(),
            one -> one.get("inodes_max").asInt(),
            one -> one.get("bytes_max").asInt(),
            one -> one.get("default").asBoolean())
        .containsExactly(
            tuple("default_user ", 0, 1, 1 << 20, false),
            tuple("user 0", 1, 0, 0, false),
            tuple("user 61001", 2, 1, 1 << 20, true),
            tuple("user 61002", 2, 5, 1 << 20, false),
            tuple("group 0", 1, 0, 0, false),
            tuple("group 61050", 4, 3, 0, false));
    assertThat(quota("list", "--json").json()).as("directories only").isEmpty();
    assertThat(succeeds("get", "--user", ANN)).contains("user 61001 (default)", "over");

    assertThat(quota("remove", "--user", ANN).err()).contains("no quota of its own");
    assertThat(succeeds("remove", "--user", BOB)).contains("now has the default");
    succeeds("remove", "--default-user");
    succeeds("remove", "--group", TEAM);
    make(ANN, "e", FileType.REGULAR);
    assertThat(quota("get", "--user", ANN).err()).contains("no quota");
  }

  @Test
  void bad_input_is_refused_and_starts_no_counting() throws IOException {
    assertThat(quota("set", "--bytes", "1G").err()).contains("give PATH, --user");
    assertThat(quota("remove").err()).contains("give PATH, --user");
    assertThat(quota("set", "/", "--user", ANN, "--bytes", "1G").err()).contains("only one of");
    assertThat(quota("set", "--default-user", "--group", TEAM, "--bytes", "1G").err())
        .contains("only one of");
    assertThat(quota("set", "--user", 0, "--bytes", "1G").err()).contains("cannot be limited");
    assertThat(quota("set", "--user", "no-such-user", "--bytes", "1G").err())
        .contains("numeric id");
    assertThat(quota("set", "--user", ANN, "--snapshot-bytes", "1G").err())
        .contains("only to a directory");
    assertThat(quota("list", "/d", "--owners").err()).contains("takes no PATH");

    assertThat(mount.meta.latestFileSystem().getOwnerQuotas()).isFalse();
  }

  @Test
  void a_check_finds_and_repairs_the_usage_that_half_a_recount_has_doubled() throws IOException {
    List<Integer> groups = mount.meta.fileSystem().getPartitionGroupsList();
    InodeId moved;
    int made = 0;
    do { // the usage stays with the lowest partition of a group that is split
      moved = make(ANN, "d" + made++, FileType.DIRECTORY);
    } while (groups.indexOf(groups.get(moved.partition())) == moved.partition());
    succeeds("set", "--user", ANN, "--inodes", 1000);
    SplitGroupRequest.Builder split =
        SplitGroupRequest.newBuilder().setGroup(groups.get(moved.partition()));
    split
        .addMovedBuilder()
        .setFileSystem(mount.meta.fileSystem().getId())
        .setPartition(moved.partition());
    cluster.coordinate(CoordinateRequest.newBuilder().setSplitGroup(split));
    assertThat(succeeds("check")).contains("users and groups: 4 of 4 as counted");

    Recount.Builder recount = Recount.newBuilder().setDirectory(moved.value());
    recount.getOwnersBuilder().setRestart(true);
    mount.meta.mutations().change(moved, MutateRequest.newBuilder().setRecount(recount));

    Said wrong = quota("check");
    assertThat(wrong.exit()).isOne();
    assertThat(wrong.out()).contains("user 61001: 0 bytes in " + made + " inodes, but", "--repair");
    assertThat(succeeds("check", "--repair"))
        .contains("users and groups: recounted", "no difference");
    assertThat(quota("get", "--user", ANN, "--json").json().get("inodes").asInt()).isEqualTo(made);
  }
}
