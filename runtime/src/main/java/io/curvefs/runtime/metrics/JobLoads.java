package io.curvefs.runtime.metrics;

import io.curvefs.proto.JobMeasure;
import io.curvefs.proto.JobRates;
import java.util.Comparator;
import java.util.List;

/** The limits and the arithmetic of job loads, which mounts and the coordinator share. */
public final class JobLoads {
  /** The jobs in one heartbeat. */
  public static final int REPORTED_JOBS_MAX = 16;

  /** The jobs in one ranking. */
  public static final int RANKED_JOBS_MAX = 1000;

  public static final List<JobMeasure> MEASURES =
      List.of(
          JobMeasure.JOB_MEASURE_META,
          JobMeasure.JOB_MEASURE_REQUESTS,
          JobMeasure.JOB_MEASURE_STORE,
          JobMeasure.JOB_MEASURE_WAIT);

  private JobLoads() {}

  public static JobRates sum(JobRates one, JobRates other) {
    return JobRates.newBuilder()
        .setRequests(one.getRequests() + other.getRequests())
        .setMetaRequests(one.getMetaRequests() + other.getMetaRequests())
        .setStoreReadBytes(one.getStoreReadBytes() + other.getStoreReadBytes())
        .setCacheReadBytes(one.getCacheReadBytes() + other.getCacheReadBytes())
        .setWrittenBytes(one.getWrittenBytes() + other.getWrittenBytes())
        .setWaitSeconds(one.getWaitSeconds() + other.getWaitSeconds())
        .build();
  }

  /** Puts the highest value of a measure first, and breaks ties by the number of requests. */
  public static Comparator<JobRates> busiestFirst(JobMeasure measure) {
    return Comparator.<JobRates>comparingDouble(rates -> value(rates, measure))
        .thenComparingDouble(JobRates::getRequests)
        .reversed();
  }

  private static double value(JobRates rates, JobMeasure measure) {
    return switch (measure) {
      case JOB_MEASURE_META, UNRECOGNIZED -> rates.getMetaRequests();
      case JOB_MEASURE_REQUESTS -> rates.getRequests();
      case JOB_MEASURE_STORE -> rates.getStoreReadBytes() + rates.getWrittenBytes();
      case JOB_MEASURE_WAIT -> rates.getWaitSeconds();
    };
  }
}
