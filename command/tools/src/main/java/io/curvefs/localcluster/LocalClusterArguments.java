package io.curvefs.localcluster;

import java.nio.file.Path;
import java.util.List;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/**
 * Builds the {@code curvefs} arguments that start a cluster on the loopback address. Do not reorder
 * them: quickstart recognizes the processes of an earlier run by their arguments.
 */
public final class LocalClusterArguments {
  /** A metaserver uses one port for clients and one for Raft. */
  public static final int METASERVER_PORTS = 2;

  private LocalClusterArguments() {}

  /** Builds a command line. Lists among the words are flattened. */
  public static List<String> line(Object... words) {
    return Stream.of(words)
        .flatMap(word -> word instanceof List<?> list ? list.stream() : Stream.of(word))
        .map(Object::toString)
        .toList();
  }

  public static String address(int port) {
    return "127.0.0.1:" + port;
  }

  /** Returns the loopback addresses of the ports, separated by commas. */
  public static String addresses(List<Integer> ports) {
    return ports.stream().map(LocalClusterArguments::address).collect(Collectors.joining(","));
  }

  public static String endpoint(int port) {
    return "http://" + address(port);
  }

  public static List<String> s3(Path data, String bucket, int port) {
    return line("s3", "--data", data, "--bucket", bucket, "--listen", address(port));
  }

  public static List<String> metaserver(int id, int port, Path data) {
    return line("metaserver", "--id", id, "--listen", address(port), "--data-dir", data);
  }

  /** Returns the option that forms a cluster of metaservers, with IDs starting at 1. */
  public static List<String> peers(List<Integer> ports) {
    Stream<String> peers =
        IntStream.range(0, ports.size()).mapToObj(i -> (i + 1) + "=" + address(ports.get(i)));
    return line("--peers", peers.collect(Collectors.joining(",")));
  }

  /** Returns the options that create a file system in a bucket of {@link #s3}. */
  public static List<String> bucket(String bucket, int port) {
    return line("--bucket", bucket, "--endpoint", endpoint(port));
  }

  public static List<String> keys(String access, String secret) {
    return line("--access-key", access, "--secret-key", secret);
  }
}
