package io.curvefs.simulation.pagecache;

import com.google.protobuf.ByteString;
import io.curvefs.client.vfs.Vfs;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.simulation.SimulatedCluster;
import io.curvefs.simulation.SimulatedMount;
import java.util.List;

/** The hosts on which programs run, whether their file system is in a bucket or on volumes. */
public interface Testbed {
  SimulatedCluster cluster();

  /** Returns a mount without leases in the driver, which never crashes or pauses. */
  SimulatedMount observer();

  /** Returns the mounts on which a program may start now. */
  List<SimulatedMount> mounts();

  Vfs vfs(SimulatedMount mount);

  SimulatedKernel kernel(SimulatedMount mount);

  /** Whether a workload may add a fault of its own. It must end the fault once this is false. */
  default boolean hasFaults() {
    return false;
  }

  /** Whether the cluster has recovered from the faults, so that a new operation must succeed. */
  boolean isHealthy();

  /** Creates a workload's directory in the root. */
  InodeId createDirectory(ByteString name) throws ErrorCodeException;

  /** Gives hosts write-back journals, if this run has any. Call it during the set-up. */
  void allowWriteBack();

  /** Whether a host merges its writes byte by byte with those of other hosts. */
  boolean mergesBytes(SimulatedMount mount);

  /** Returns how many of a host's writes may reach a volume after their call has ended. */
  int lateWrites(SimulatedMount mount);

  /** Returns how many of a mount's writes have reached a volume late. */
  int lateArrivals(SimulatedMount mount);

  /** Whether the data is on volumes, where all hosts overwrite whole blocks in place. */
  boolean writesInPlace();
}
