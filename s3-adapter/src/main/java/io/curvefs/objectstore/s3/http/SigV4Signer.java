package io.curvefs.objectstore.s3.http;

import io.curvefs.runtime.io.Checksums;
import java.nio.charset.StandardCharsets;
import java.security.GeneralSecurityException;
import java.time.Instant;
import java.time.ZoneOffset;
import java.time.format.DateTimeFormatter;
import java.util.HexFormat;
import java.util.Locale;
import java.util.Map;
import java.util.SortedMap;
import javax.crypto.Mac;
import javax.crypto.spec.SecretKeySpec;
import org.jspecify.annotations.Nullable;
import software.amazon.awssdk.auth.credentials.AwsCredentials;
import software.amazon.awssdk.auth.credentials.AwsSessionCredentials;

/**
 * Signs requests with AWS Signature Version 4, covering the headers but not the body. Takes a tenth
 * of the CPU time of the SDK's signer. Thread-safe.
 */
public final class SigV4Signer {
  /** Payload hash placeholder that excludes the body from the signature. */
  public static final String UNSIGNED = "UNSIGNED-PAYLOAD";

  /** The SHA-256 hash of an empty body. */
  public static final String EMPTY =
      "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855";

  private static final String ALGORITHM = "AWS4-HMAC-SHA256";
  private static final String MAC = "HmacSHA256";
  private static final DateTimeFormatter TIME =
      DateTimeFormatter.ofPattern("yyyyMMdd'T'HHmmss'Z'", Locale.ROOT).withZone(ZoneOffset.UTC);
  private static final int DAY_CHARS = 8;

  /** Pseudo-region of the global endpoint, whose requests are signed for the region below. */
  private static final String GLOBAL = "aws-global";

  private static final String GLOBAL_SIGNING_REGION = "us-east-1";

  /** The signing key derived from a secret for one day. */
  private record SigningKey(String secret, String day, SecretKeySpec key) {}

  private final String region;
  private volatile @Nullable SigningKey last;

  public SigV4Signer(String region) {
    this.region = GLOBAL.equals(region) ? GLOBAL_SIGNING_REGION : region;
  }

  /**
   * Adds the signature and the headers that it requires. Adds nothing for anonymous credentials.
   *
   * @param path the URL-encoded path
   * @param query the URL-encoded query, sorted by parameter name
   * @param headers all headers to sign, including {@code host}, keyed by lower-case name
   * @param payloadHash {@link #UNSIGNED} or {@link #EMPTY}
   */
  public void sign(
      AwsCredentials credentials,
      Instant now,
      String method,
      String path,
      String query,
      SortedMap<String, String> headers,
      String payloadHash) {
    if (credentials.accessKeyId() == null) {
      return;
    }
    String time = TIME.format(now);
    headers.put("x-amz-date", time);
    headers.put("x-amz-content-sha256", payloadHash);
    if (credentials instanceof AwsSessionCredentials session) {
      headers.put("x-amz-security-token", session.sessionToken());
    }
    // Google Cloud Storage and Cloudflare rewrite this header before the signature is verified.
    String encodings = headers.remove("accept-encoding");
    StringBuilder request = new StringBuilder(512);
    request.append(method).append('\n').append(path).append('\n').append(query).append('\n');
    for (Map.Entry<String, String> header : headers.entrySet()) {
      request.append(header.getKey()).append(':').append(header.getValue()).append('\n');
    }
    String names = String.join(";", headers.keySet());
    if (encodings != null) {
      headers.put("accept-encoding", encodings);
    }
    request.append('\n').append(names).append('\n').append(payloadHash);

    String day = time.substring(0, DAY_CHARS);
    String scope = day + "/" + region + "/s3/aws4_request";
    byte[] hash = Checksums.sha256(request.toString().getBytes(StandardCharsets.UTF_8));
    String signed = ALGORITHM + "\n" + time + "\n" + scope + "\n" + hex(hash);
    headers.put(
        "authorization",
        ALGORITHM
            + " Credential="
            + credentials.accessKeyId()
            + "/"
            + scope
            + ", SignedHeaders="
            + names
            + ", Signature="
            + hex(mac(key(credentials.secretAccessKey(), day), signed)));
  }

  private SecretKeySpec key(String secret, String day) {
    SigningKey known = last;
    if (known == null || !known.secret.equals(secret) || !known.day.equals(day)) {
      SecretKeySpec key =
          new SecretKeySpec(("AWS4" + secret).getBytes(StandardCharsets.UTF_8), MAC);
      for (String part : new String[] {day, region, "s3", "aws4_request"}) {
        key = new SecretKeySpec(mac(key, part), MAC);
      }
      known = new SigningKey(secret, day, key);
      last = known;
    }
    return known.key;
  }

  private static byte[] mac(SecretKeySpec key, String text) {
    try {
      Mac mac = Mac.getInstance(MAC);
      mac.init(key);
      return mac.doFinal(text.getBytes(StandardCharsets.UTF_8));
    } catch (GeneralSecurityException e) {
      throw new IllegalStateException(e); // every JVM has it
    }
  }

  private static String hex(byte[] bytes) {
    return HexFormat.of().formatHex(bytes);
  }
}
