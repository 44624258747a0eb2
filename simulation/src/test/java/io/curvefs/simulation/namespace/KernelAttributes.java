package io.curvefs.simulation.namespace;

import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.meta.session.MetaClient;
import io.curvefs.client.vfs.AttributeCachePolicy;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.id.RaftGroupId;
import io.curvefs.runtime.simulation.SimulatedProcess;
import io.curvefs.simulation.SimulatedMount;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;

/**
 * The attributes that Linux caches. Like Linux, it discards a reply if the inode was updated or
 * invalidated after the request was sent.
 *
 * <p>It leaves out the cases that {@link AttributeCachePolicy} bounds only by the timeout: every
 * inode is in the cache from the start, and attributes are dropped when their lease is replaced.
 */
final class KernelAttributes {
  private static final Duration REPLY_DELAY_MAX = Duration.ofMillis(100);

  private final SimulatedProcess process;
  private final NamespaceClient namespace;
  private final MetaClient meta;
  private final AttributeCachePolicy policy;
  private final Map<InodeId, Cached> cached = new HashMap<>();
  private final Map<InodeId, Long> updatedAt = new HashMap<>();

  /** The attr_version of the connection. */
  private long version;

  private record Lease(RaftGroupId group, long number) {}

  private record Cached(Attributes attributes, long expiresAt, Lease lease) {}

  /** The start of a LOOKUP, as the kernel and the mount count it. */
  record Lookup(long version, long call) {}

  KernelAttributes(SimulatedMount mount) {
    this.process = mount.process();
    this.namespace = mount.namespace();
    this.meta = mount.meta();
    this.policy =
        new AttributeCachePolicy(namespace, InodeId.ROOT, false, inode -> false, this::invalidate);
    meta.addLeaseListener(policy::onLeaseEnded);
  }

  void invalidate(InodeId inode) {
    cached.remove(inode);
    updatedAt.put(inode, ++version);
  }

  Lookup beginLookup() {
    return new Lookup(version, namespace.beginCall());
  }

  void endLookup(Lookup lookup, InodeId child) throws ErrorCodeException {
    policy.beforeLookupReply(child, lookup.call);
    apply(reply(child), lookup.version);
  }

  /** Returns the attributes of an inode to which a path has just been resolved. */
  Attributes stat(InodeId inode) throws ErrorCodeException {
    Lease lease = leaseOf(inode);
    Cached known = cached.get(inode);
    if (known != null && known.expiresAt - process.nanoTime() > 0 && known.lease.equals(lease)) {
      process.simulation().count("stats.cached");
      return known.attributes;
    }
    long sentAt = version;
    policy.beforeGetattr(inode);
    Cached reply = reply(inode);
    if (process.simulation().chance(0.3)) { // a recall can overtake the reply
      process.pause(process.simulation().between(Duration.ofMillis(1), REPLY_DELAY_MAX));
    }
    apply(reply, sentAt);
    return reply.attributes;
  }

  private Cached reply(InodeId inode) throws ErrorCodeException {
    Lease lease = leaseOf(inode);
    Attributes found = namespace.attributes(inode);
    Duration timeout = policy.timeout(found, namespace.options().attributeTimeout());
    return new Cached(found, process.nanoTime() + timeout.toNanos(), lease);
  }

  private void apply(Cached reply, long sentAt) {
    InodeId inode = reply.attributes.id();
    if (updatedAt.getOrDefault(inode, 0L) <= sentAt) {
      cached.put(inode, reply);
      updatedAt.put(inode, ++version);
    }
  }

  private Lease leaseOf(InodeId inode) throws ErrorCodeException {
    RaftGroupId group = meta.groupOf(inode);
    return new Lease(group, meta.leases().stamp(group).lease());
  }
}
