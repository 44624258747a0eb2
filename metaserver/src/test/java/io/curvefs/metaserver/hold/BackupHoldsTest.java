package io.curvefs.metaserver.hold;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.proto.CoordinateReply;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.ObjectHold;
import io.curvefs.runtime.time.Scheduler;
import java.io.IOException;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;

/** How long a backup renews its open holds. */
class BackupHoldsTest {
  @Test
  void a_backup_that_hangs_stops_suspending_collection() throws IOException {
    AtomicInteger renewals = new AtomicInteger();
    try (BackupHolds holds =
        BackupHolds.begin(
            Scheduler.SYSTEM,
            request -> {
              renewals.addAndGet(request.hasRenewHold() ? 1 : 0);
              return CoordinateReply.getDefaultInstance();
            },
            ObjectHold.Kind.MANUAL_BACKUP,
            List.of(FileSystem.getDefaultInstance()))) {
      for (int batch = 1; batch <= 2; batch++) {
        for (int i = 0; i < 2 * BackupHolds.IDLE_RENEWALS_MAX; i++) {
          holds.renew();
        }
        assertThat(renewals).hasValue(batch * BackupHolds.IDLE_RENEWALS_MAX);
        holds.observe(1, List.of());
      }
    }
  }
}
