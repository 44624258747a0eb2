package io.curvefs.metaserver.raft;

/**
 * Notified when this server gains or loses the leadership of one group. Called on the state machine
 * thread after all entries of earlier terms are applied. Must not block.
 */
public interface LeadershipListener {
  /**
   * Called when this server becomes the leader.
   *
   * @param term the new term, greater than all previous ones
   */
  void started(long term);

  void stopped();
}
