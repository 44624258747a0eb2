package io.curvefs.metaserver.raft;

import com.alipay.sofa.jraft.entity.PeerId;
import com.alipay.sofa.jraft.util.Endpoint;
import io.curvefs.runtime.rpc.HostPort;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;

/**
 * Maps Raft member names to their current addresses. A group's log identifies each member by a
 * permanent name in the form of an address. A name that is not listed here is used as the address.
 * Thread-safe.
 */
public final class RaftAddresses {
  private static final char NO_COLON = '_';

  private volatile Map<Endpoint, Endpoint> byName = Map.of();
  private volatile List<Endpoint> refused = List.of();

  /**
   * Replaces the mapping.
   *
   * @param addresses the Raft listen addresses of all known servers, by name
   */
  public void update(Map<HostPort, HostPort> addresses) {
    byName =
        addresses.entrySet().stream()
            .collect(
                Collectors.toUnmodifiableMap(
                    server -> endpoint(server.getKey()), server -> endpoint(server.getValue())));
  }

  /** Replaces the names of the members to which nothing may be sent. */
  public void refuse(List<HostPort> names) {
    refused = names.stream().map(RaftAddresses::endpoint).toList();
  }

  public boolean isRefused(Endpoint member) {
    return refused.contains(member);
  }

  private static Endpoint endpoint(HostPort server) {
    return JRaftHost.peer(server).getEndpoint();
  }

  /**
   * Resolves a member's address.
   *
   * @param member the member's name, possibly escaped by {@link #withoutColons}
   */
  Endpoint find(Endpoint member) {
    String host = member.getIp();
    Endpoint name =
        host.startsWith("[") && host.indexOf(':') < 0
            ? new Endpoint(host.replace(NO_COLON, ':'), member.getPort())
            : member;
    return byName.getOrDefault(name, name);
  }

  /** Escapes the colons of a bracketed IPv6 address. */
  static String withoutColons(String host) {
    return host.replace(':', NO_COLON);
  }

  /** Returns the members that an address may refer to. */
  List<PeerId> membersAt(String address) {
    List<PeerId> found =
        byName.entrySet().stream()
            .filter(server -> server.getValue().toString().equals(address))
            .map(server -> new PeerId(server.getKey(), 0))
            .toList();
    PeerId itself = PeerId.parsePeer(address);
    return found.isEmpty() && itself != null ? List.of(itself) : found;
  }
}
