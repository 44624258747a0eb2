package io.curvefs.space.device.remote;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.runtime.libc.LibC;
import io.curvefs.runtime.libc.NativeMemory;
import io.curvefs.space.device.BlockDevice;
import io.curvefs.space.device.DeviceOptions;
import java.io.IOException;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;

/** A server that asks whether anybody is there, as iSCSI targets do. */
class IdleConnectionTest {
  private static final LibC LIBC = LibC.INSTANCE;

  /** Its socket is an eventfd: what it counts are questions. */
  private static final class Questions implements DeviceTransport {
    private final int descriptor = LIBC.eventfd(0, LibC.EFD_NONBLOCK | LibC.EFD_CLOEXEC);
    private final long memory = NativeMemory.allocate(Long.BYTES);
    private final CountDownLatch answered = new CountDownLatch(2);
    private boolean answering;

    void ask() {
      long one = NativeMemory.allocate(Long.BYTES);
      NativeMemory.putLong(one, 1);
      assertThat(LIBC.write(descriptor, one, Long.BYTES)).isEqualTo(Long.BYTES);
      NativeMemory.free(one);
    }

    @Override
    public RemoteDeviceProperties export() {
      return new RemoteDeviceProperties(64 << 20, 1 << 20, 0, false);
    }

    @Override
    public int descriptor() {
      return descriptor;
    }

    @Override
    public int events() {
      return answering ? LibC.POLLOUT : LibC.POLLIN;
    }

    @Override
    public long submit(RemoteDeviceIoCommand command) {
      throw new AssertionError("nobody asks for anything");
    }

    /** Reads a question, and sends the answer when it is called the next time. */
    @Override
    public void service(int ready) {
      if ((ready & LibC.POLLIN) != 0) {
        LIBC.read(descriptor, memory, Long.BYTES);
        answering = true;
      } else if ((ready & LibC.POLLOUT) != 0) {
        answering = false;
        answered.countDown();
        if (answered.getCount() > 0) {
          ask();
        }
      }
    }

    @Override
    public @Nullable Completion next() {
      return null;
    }

    @Override
    public void close() {
      LIBC.close(descriptor);
      NativeMemory.free(memory);
    }
  }

  @Test
  void a_server_that_asks_while_the_device_is_idle_is_answered() throws Exception {
    Questions wire = new Questions();
    DeviceConnector connector =
        new DeviceConnector() {
          @Override
          public String name() {
            return "idle";
          }

          @Override
          public DeviceTransport connect(long deadlineNanos) throws IOException {
            return wire;
          }

          @Override
          public String troubleshootingHint() {
            return "";
          }
        };
    try (BlockDevice device = new RemoteDevice(connector, DeviceOptions.DEFAULT)) {
      wire.ask();
      assertThat(wire.answered.await(20, TimeUnit.SECONDS)).as("two answers").isTrue();
      assertThat(device.epoch()).isZero();
    }
  }
}
