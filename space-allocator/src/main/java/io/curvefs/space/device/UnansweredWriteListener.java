package io.curvefs.space.device;

import java.util.function.BooleanSupplier;

/**
 * Is notified of each copy of a write or discard that may have left this process without the
 * storage's own reply, and may therefore take effect after any delay. That includes a copy that was
 * sent again with success, and one whose error a driver may have made up when it gave up. It
 * excludes a command that was never sent, or that the storage rejected.
 */
@FunctionalInterface
public interface UnansweredWriteListener {
  /** For ranges that are never reused for other data, such as a volume's header. */
  UnansweredWriteListener NONE = isAnswered -> {};

  /**
   * Is called on the writer's thread, before its call returns or throws.
   *
   * @param isAnswered turns true, and stays so, once this copy can no longer take effect, which may
   *     never be known. Thread-safe, does not block, and stays valid after the device is closed
   */
  void onUnanswered(BooleanSupplier isAnswered);
}
