package io.curvefs.metaserver.raft;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.alipay.sofa.jraft.util.Utils;
import io.curvefs.metaserver.store.SharedRocksDbMemory;
import io.curvefs.metaserver.testing.RaftHosts;
import io.curvefs.runtime.rpc.HostPort;
import io.curvefs.runtime.rpc.testing.FreePorts;
import java.io.File;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.URL;
import java.net.URLClassLoader;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

@Timeout(120)
class RaftHostTest {
  @TempDir Path directory;

  private final HostPort address = new HostPort("127.0.0.1", FreePorts.one());
  private final SharedRocksDbMemory resources = new SharedRocksDbMemory(16 << 20, 16 << 20);

  @AfterEach
  void close() {
    resources.close();
  }

  private RaftHost start() throws IOException {
    return RaftHosts.start(
        address,
        "test",
        directory,
        resources,
        new RaftSettings(500, 3600, 0, 5_000),
        message -> {});
  }

  @Test
  void its_port_is_free_once_it_is_closed() throws Exception {
    for (int round = 0; round < 30; round++) {
      start().close();
    }
  }

  @Test
  void a_port_in_use_is_told_with_its_address() throws Exception {
    try (ServerSocket taken =
        new ServerSocket(address.port(), 1, InetAddress.getByName(address.host()))) {
      assertThatThrownBy(this::start)
          .isInstanceOf(IOException.class)
          .hasMessage("cannot listen for Raft on " + address + ": is the port in use?");
      assertThat(taken.isBound()).isTrue();
    }
  }

  /** With JRaft's own 1 KiB, 2 MiB/s of a snapshot kept a processor busy. */
  @Test
  void snapshots_are_read_in_large_steps() throws Exception {
    List<URL> classes = new ArrayList<>();
    for (String path : System.getProperty("java.class.path").split(File.pathSeparator)) {
      classes.add(Path.of(path).toUri().toURL());
    }
    // Other tests may have loaded JRaft before a host could tell it: here it is loaded anew.
    try (URLClassLoader loader =
        new URLClassLoader(classes.toArray(URL[]::new), ClassLoader.getPlatformClassLoader())) {
      Class.forName(JRaftHost.class.getName(), true, loader);
      assertThat(loader.loadClass(Utils.class.getName()).getField("RAFT_DATA_BUF_SIZE").get(null))
          .isEqualTo(JRaftHost.PIECE_STEP_BYTES);
    }
  }
}
