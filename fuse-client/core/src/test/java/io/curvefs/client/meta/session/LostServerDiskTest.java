package io.curvefs.client.meta.session;

import static org.assertj.core.api.Assertions.assertThat;

import ch.qos.logback.classic.Level;
import ch.qos.logback.classic.Logger;
import ch.qos.logback.classic.spi.ILoggingEvent;
import ch.qos.logback.core.AppenderBase;
import com.google.protobuf.ByteString;
import io.curvefs.client.testing.LocalCluster;
import io.curvefs.id.InodeId;
import io.curvefs.id.ServerId;
import io.curvefs.proto.MutateRequest;
import io.curvefs.proto.SetXattr;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.slf4j.LoggerFactory;

/** A metaserver that comes back with an empty disk. */
@Timeout(120)
@Tag("extended")
class LostServerDiskTest {
  private static final ServerId REPLACED = new ServerId(1);
  private static final ServerId COMPLETE = new ServerId(2);
  private static final ServerId BEHIND = new ServerId(3);

  @TempDir private Path directory;

  @Test
  void it_does_not_help_a_server_that_is_behind_to_forget_what_was_acknowledged() throws Exception {
    try (LocalCluster cluster = LocalCluster.start(directory, 3, 1)) {
      cluster.createFileSystem("train");
      cluster.awaitGroups();
      set(cluster, "user.first");
      cluster.stop(BEHIND);
      set(cluster, "user.second");
      cluster.stop(REPLACED);
      cluster.stop(COMPLETE);
      Files.move(directory.resolve("server-1"), directory.resolve("lost"));

      cluster.start(BEHIND);
      cluster.start(REPLACED);
      awaitLostElections();
      cluster.start(COMPLETE);
      try (MetaClient client = cluster.connect("train")) {
        assertThat(client.reads().xattrNames(InodeId.ROOT)).hasSize(2);
      }
    }
  }

  @Test
  void it_does_not_vote_when_it_starts_before_the_others() throws Exception {
    try (LocalCluster cluster = LocalCluster.start(directory, 3, 1)) {
      cluster.awaitGroups();
      cluster.stop(BEHIND);
      cluster.createFileSystem("train");
      set(cluster, "user.first");
      cluster.stop(REPLACED);
      cluster.stop(COMPLETE);
      Files.move(directory.resolve("server-1"), directory.resolve("lost"));

      cluster.start(REPLACED);
      cluster.start(BEHIND);
      awaitLostElections();
      cluster.start(COMPLETE);
      try (MetaClient client = cluster.connect("train")) {
        assertThat(client.reads().xattrNames(InodeId.ROOT)).hasSize(1);
      }
      cluster.awaitGroups();
    }
  }

  private static void set(LocalCluster cluster, String name) throws IOException {
    try (MetaClient client = cluster.connect("train")) {
      client
          .mutations()
          .change(
              InodeId.ROOT,
              MutateRequest.newBuilder()
                  .setSetXattr(
                      SetXattr.newBuilder()
                          .setInode(InodeId.ROOT.value())
                          .setName(ByteString.copyFromUtf8(name))
                          .setValue(ByteString.copyFromUtf8("1"))));
    }
  }

  /** Waits until two elections of the coordinator have begun and failed. Only JRaft's log tells. */
  private static void awaitLostElections() throws InterruptedException {
    BlockingQueue<String> messages = new LinkedBlockingQueue<>();
    AppenderBase<ILoggingEvent> appender =
        new AppenderBase<>() {
          @Override
          protected void append(ILoggingEvent event) {
            messages.add(event.getFormattedMessage());
          }
        };
    appender.start();
    Logger raft = (Logger) LoggerFactory.getLogger("com.alipay.sofa.jraft.core.NodeImpl");
    raft.addAppender(appender);
    raft.setAdditive(false);
    raft.setLevel(Level.INFO);
    try {
      for (int begun = 0; begun < 3; ) {
        String message = messages.take();
        assertThat(message).doesNotContain("become leader");
        if (message.matches("Node <.*-0/.*> term \\d+ start preVote.*")) {
          begun++;
        }
      }
    } finally {
      raft.setLevel(null);
      raft.setAdditive(true);
      raft.detachAppender(appender);
    }
  }
}
