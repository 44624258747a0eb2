package io.curvefs.client.installation;

import java.nio.file.Path;
import java.util.List;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/**
 * The arguments of {@code curvefs} that bring a cluster up on the loopback address. A quickstart
 * knows its processes of an earlier run by them, so their order stays as it is.
 */
public final class Commands {
  /** Of a metaserver: clients' and raft's. */
  public static final int METASERVER_PORTS = 2;

  private Commands() {}

  /** A command line; a list among the words stands for its elements. */
  public static List<String> line(Object... words) {
    return Stream.of(words)
        .flatMap(word -> word instanceof List<?> list ? list.stream() : Stream.of(word))
        .map(Object::toString)
        .toList();
  }

  public static String address(int port) {
    return "127.0.0.1:" + port;
  }

  /** Separated by commas. */
  public static String addresses(List<Integer> ports) {
    return ports.stream().map(Commands::address).collect(Collectors.joining(","));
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

  /** The option that forms a cluster of metaservers, whose ids count from 1. */
  public static List<String> peers(List<Integer> ports) {
    Stream<String> peers =
        IntStream.range(0, ports.size()).mapToObj(i -> (i + 1) + "=" + address(ports.get(i)));
    return line("--peers", peers.collect(Collectors.joining(",")));
  }

  /** The options that put a new file system into a bucket of {@link #s3}. */
  public static List<String> bucket(String bucket, int port) {
    return line("--bucket", bucket, "--endpoint", endpoint(port));
  }

  public static List<String> keys(String access, String secret) {
    return line("--access-key", access, "--secret-key", secret);
  }
}
