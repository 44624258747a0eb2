package io.curvefs.space.device.remote;

import io.curvefs.runtime.libc.NativeMemory;
import io.curvefs.space.device.DeviceRange;
import io.curvefs.space.device.ReadableDevice;
import java.io.IOException;
import java.lang.ref.Reference;
import java.nio.ByteBuffer;

/** A read-only view of the device behind a connection, without an identity check. */
record UnverifiedDeviceView(String name, DeviceConnection connection, long deadlineNanos)
    implements ReadableDevice {

  @Override
  public long size() {
    return connection.export().size();
  }

  @Override
  public void read(ByteBuffer into, long offset) throws IOException {
    DeviceRange range = DeviceRange.of(into, offset).within(this);
    long address = NativeMemory.address(into);
    try {
      connection
          .export()
          .splitTransfer(
              range.length(),
              (from, length) ->
                  connection.runUnverified(
                      new RemoteDeviceIoCommand.Read(address + from, length, offset + from),
                      deadlineNanos));
    } finally {
      Reference.reachabilityFence(into);
    }
  }
}
