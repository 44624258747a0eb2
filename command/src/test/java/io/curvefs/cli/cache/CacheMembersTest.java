package io.curvefs.cli.cache;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.within;

import io.curvefs.proto.CacheServer;
import io.curvefs.runtime.rpc.HostPort;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

/** The weights that servers get. */
class CacheMembersTest {
  private static final Map<HostPort, Long> CAPACITIES =
      Map.of(at("a"), 1000L, at("b"), 1020L, at("c"), 4080L, at("d"), 510L);

  private static HostPort at(String host) {
    return new HostPort(host, 1);
  }

  private static CacheMembers add(CacheMembers to, String servers) {
    return to.with(CacheMembers.Given.parseAll(servers), CAPACITIES);
  }

  @Test
  void servers_of_about_one_size_are_stored_without_weights() {
    assertThat(add(CacheMembers.NONE, "a:1,b:1").toServers())
        .extracting(CacheServer::getWeight)
        .containsExactly(0, 0);
  }

  @Test
  void weights_follow_capacities_on_the_scale_of_the_servers_that_have_one() {
    assertThat(add(CacheMembers.NONE, "a:1,b:1,c:1").weights().values())
        .containsExactly(100, 100, 400);
    assertThat(add(CacheMembers.NONE, "b:1=10,c:1").weights().values()).containsExactly(10, 40);
    assertThat(add(add(CacheMembers.NONE, "c:1"), "b:1").weights().values())
        .containsExactly(100, 25);
  }

  @Test
  void a_member_keeps_its_weight_unless_it_is_given_another() {
    CacheMembers equal = add(CacheMembers.NONE, "b:1=100,c:1=100");
    assertThat(add(equal, "b:1,c:1")).isEqualTo(equal);
    assertThat(add(equal, "d:1").weights().values()).containsExactly(100, 100, 50);
    assertThat(add(equal, "c:1=7").weights().values()).containsExactly(100, 7);
  }

  @Test
  void a_server_of_unknown_size_gets_the_median_weight() {
    assertThat(add(CacheMembers.NONE, "x:1").weights().values()).containsExactly(100);
    assertThat(add(add(CacheMembers.NONE, "a:1=30"), "x:1").weights().values())
        .containsExactly(30, 30);
  }

  @Test
  void the_estimate_of_moved_blocks_is_the_change_of_share() {
    CacheMembers two = add(CacheMembers.NONE, "a:1,b:1");
    CacheMembers three = add(two, "c:1=200");
    assertThat(two.movedTo(three)).isCloseTo(0.5, within(1e-9));
    assertThat(three.movedTo(two)).isCloseTo(0.5, within(1e-9));
    assertThat(two.movedTo(add(two, "a:1=300"))).isCloseTo(0.25, within(1e-9));
    assertThat(two.movedTo(add(CacheMembers.NONE, "c:1"))).isEqualTo(1);
  }

  @Test
  void a_bad_weight_is_rejected_with_the_range() {
    for (String weight : List.of("", "0", "-1", "10001", "4T", "1.5", "99999999999")) {
      assertThatThrownBy(() -> CacheMembers.Given.parseAll("a:1=" + weight))
          .hasMessageContaining("from 1 to 10000");
    }
    assertThatThrownBy(() -> CacheMembers.Given.parseAll("a:1=5,a:1"))
        .hasMessageContaining("twice");
  }

  @Test
  void servers_may_be_separated_by_lines_or_by_commas_with_blanks() {
    for (String list : new String[] {"a:1\nb:1=5\n", "a:1\r\n\r\nb:1=5", " a:1 , b:1 = 5"}) {
      assertThat(CacheMembers.Given.parseAll(list))
          .isEqualTo(CacheMembers.Given.parseAll("a:1,b:1=5"));
    }
    assertThatThrownBy(() -> CacheMembers.Given.parseAll(" \n")).hasMessageContaining("HOST:PORT");
  }
}
