<included>
  <!-- Elections, and servers that are lost or return: told once each, also where the rest is told from WARN on. -->
  <logger name="io.curvefs.metaserver.raft.GroupStateMachine" level="${curvefs.log.level:-INFO}"/>
  <logger name="io.curvefs.metaserver.coordinator.membership.ServerLivenessMonitor" level="${curvefs.log.level:-INFO}"/>
  <!-- Administrative requests are always logged. -->
  <logger name="io.curvefs.metaserver.auth.AdminRequestLog" level="INFO"/>
  <!-- Splits, which cannot be undone, and why a balancing run has left its plan. -->
  <logger name="io.curvefs.metaserver.coordinator.membership.GroupSplitter" level="${curvefs.log.level:-INFO}"/>
  <logger name="io.curvefs.metaserver.coordinator.membership.BalanceRunner" level="${curvefs.log.level:-INFO}"/>
  <!-- Raises of the format version, which rule out a downgrade. -->
  <logger name="io.curvefs.metaserver.raft.SharedRaftLogStore" level="INFO"/>
  <!-- JRaft and bolt report every lost connection with a stack trace; our own code says what it means. -->
  <logger name="com.alipay" level="ERROR"/>
  <logger name="com.alipay.sofa.common.log" level="OFF"/>
  <logger name="com.alipay.sofa.jraft.rpc" level="OFF"/>
  <logger name="com.alipay.sofa.jraft.core.Replicator" level="OFF"/>
  <logger name="com.alipay.sofa.jraft.core.ReplicatorGroupImpl" level="OFF"/>
  <logger name="io.netty" level="WARN"/>
  <logger name="io.netty.channel.AbstractChannelHandlerContext" level="ERROR"/>
  <logger name="io.netty.util.concurrent.DefaultPromise" level="OFF"/>
  <!-- Without a network card, as in a container, Netty warns that it finds no hardware address for ids of its own. -->
  <logger name="io.netty.util.NetUtilInitializations" level="ERROR"/>
  <logger name="io.netty.util.internal.MacAddressUtil" level="ERROR"/>
  <logger name="io.grpc.netty.shaded.io.netty.util.NetUtilInitializations" level="ERROR"/>
  <logger name="io.grpc.netty.shaded.io.netty.util.internal.MacAddressUtil" level="ERROR"/>
  <logger name="software.amazon.awssdk" level="WARN"/>
  <!-- xmemcached (and "remoting", a part of it) reports every lost connection with a stack trace; MemcachedNode says it once. -->
  <logger name="net.rubyeye.xmemcached" level="OFF"/>
  <logger name="com.google.code.yanf4j" level="OFF"/>
  <logger name="remoting" level="OFF"/>
  <logger name="org.gaul" level="WARN"/>
  <logger name="org.eclipse.jetty" level="WARN"/>
</included>
