package io.curvefs.id;

/**
 * Identifies a client's registration with the coordinator. Never reused.
 *
 * @param value 1 or more
 */
public record SessionId(int value) {
  public SessionId {
    if (value <= 0) {
      throw new IllegalArgumentException("not a session id: " + value);
    }
  }

  @Override
  public String toString() {
    return Integer.toString(value);
  }
}
