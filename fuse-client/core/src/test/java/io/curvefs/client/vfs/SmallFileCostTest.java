package io.curvefs.client.vfs;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Has a cluster to itself, because collecting other tests' garbage adds Raft entries. */
@Timeout(120)
class SmallFileCostTest extends OnLocalMount {
  @Test
  void a_small_file_is_one_put_one_create_and_one_commit() throws Exception {
    write(root, "warm", random(1, 10)); // admits the session to the group
    double entries = cluster.counted("curvefs.raft.entries", "kind", "MUTATION");
    long puts = mount.objects.metrics().snapshot().puts();
    double requests = mount.requests("CREATE") + mount.requests("COMMIT");
    write(root, "f", random(2, 4 << 20));

    assertThat(mount.objects.metrics().snapshot().puts() - puts).isEqualTo(1);
    assertThat(mount.requests("CREATE") + mount.requests("COMMIT") - requests).isEqualTo(2);
    assertThat(cluster.counted("curvefs.raft.entries", "kind", "MUTATION") - entries).isEqualTo(2);
  }
}
