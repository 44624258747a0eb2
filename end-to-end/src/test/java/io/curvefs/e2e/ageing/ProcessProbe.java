package io.curvefs.e2e.ageing;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Shell;
import io.curvefs.runtime.io.DirectoryTrees;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.LongSummaryStatistics;
import java.util.Map;
import java.util.TreeMap;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * Measures a JVM from outside.
 *
 * @param directory where the process keeps its data or its cache
 */
record ProcessProbe(long pid, Path directory) {
  private static final Pattern OWN_CLASS =
      Pattern.compile("(\\d+) +\\d+ +io\\.curvefs\\.([^\\s/]+)");
  private static final Pattern TOTAL = Pattern.compile("Total +\\d+ +(\\d+)");
  private static final Pattern HEAP_RANGE = Pattern.compile("\\[0x(\\w+),.* 0x(\\w+)\\)");
  private static final Pattern MAPPING =
      Pattern.compile("(?ms)^(\\p{XDigit}+)-.*?^Anonymous: +(\\d+) kB");

  long cpuMicros() {
    return ProcessHandle.of(pid).orElseThrow().info().totalCpuDuration().orElseThrow().toMillis()
        * 1000;
  }

  /** Causes a full garbage collection. */
  Map<String, Long> measure() throws IOException {
    Map<String, Long> values = new TreeMap<>();
    // Before the collection, whose cleaners would close leaked descriptors.
    values.put("descriptors", (long) DirectoryTrees.entries(proc("fd")).size());
    values.put("threads", (long) DirectoryTrees.entries(proc("task")).size());
    String heap =
        Shell.run(
                Path.of(System.getProperty("java.home"), "bin/jcmd"),
                "-J-XX:TieredStopAtLevel=1",
                "-J-Dsun.tools.attach.attachTimeout=120000",
                pid,
                "GC.class_histogram\nGC.heap_info")
            .ok()
            .out();
    OWN_CLASS
        .matcher(heap)
        .results()
        .forEach(row -> values.put("instances " + row.group(2), Long.valueOf(row.group(1))));
    values.put(
        "heap KiB",
        Long.parseLong(TOTAL.matcher(heap).results().findFirst().orElseThrow().group(1)) >> 10);
    values.put("native KiB", nativeKib(heap));
    // The status of du is an error if a file is deleted meanwhile.
    values.put("disk KiB", Long.valueOf(Shell.run("du", "-sk", directory).out().split("\t", 2)[0]));
    return values;
  }

  /** Returns the resident anonymous memory outside the Java heap. */
  private long nativeKib(String heapInfo) throws IOException {
    LongSummaryStatistics heap =
        HEAP_RANGE
            .matcher(heapInfo)
            .results()
            .flatMap(range -> Stream.of(range.group(1), range.group(2)))
            .mapToLong(address -> Long.parseLong(address, 16))
            .summaryStatistics();
    assertThat(heap.getCount()).as("addresses in GC.heap_info").isPositive();
    long kib = 0;
    for (MatchResult mapping :
        MAPPING.matcher(Files.readString(proc("smaps"))).results().toList()) {
      long start = Long.parseUnsignedLong(mapping.group(1), 16);
      if (start < heap.getMin() || start >= heap.getMax()) {
        kib += Long.parseLong(mapping.group(2));
      }
    }
    return kib;
  }

  private Path proc(String name) {
    return Path.of("/proc/" + pid, name);
  }
}
