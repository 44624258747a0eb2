package io.curvefs.objectstore.s3;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.objectstore.ObjectStoreMetrics;
import io.curvefs.objectstore.S3Credentials;
import io.curvefs.objectstore.S3Location;
import io.curvefs.objectstore.s3.http.BucketUrl;
import io.curvefs.objectstore.s3.http.CaBundle;
import io.curvefs.objectstore.s3.http.SigV4Signer;
import io.curvefs.testing.TestSeed;
import java.net.URI;
import java.time.Clock;
import java.time.Instant;
import java.time.ZoneOffset;
import java.util.Random;
import java.util.TreeMap;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import software.amazon.awssdk.auth.credentials.AwsBasicCredentials;
import software.amazon.awssdk.auth.credentials.AwsCredentials;
import software.amazon.awssdk.auth.credentials.AwsSessionCredentials;
import software.amazon.awssdk.auth.credentials.StaticCredentialsProvider;
import software.amazon.awssdk.http.SdkHttpMethod;
import software.amazon.awssdk.http.SdkHttpRequest;
import software.amazon.awssdk.http.auth.aws.signer.AwsV4HttpSigner;

class SignerTest {
  private static final String LETTERS = "aZ09-_.~/ +%&=?é字";

  private final long seed = TestSeed.get();
  private final Random random = new Random(seed);

  private String text(int length) {
    StringBuilder text = new StringBuilder("k");
    for (int i = 0; i < length; i++) {
      text.append(LETTERS.charAt(random.nextInt(LETTERS.length())));
    }
    return text.toString();
  }

  /** What the SDK's signer makes of the same request. */
  private static String authorization(
      AwsCredentials credentials,
      Instant now,
      String path,
      String query,
      TreeMap<String, String> headers) {
    SdkHttpRequest.Builder request =
        SdkHttpRequest.builder()
            .method(SdkHttpMethod.PUT)
            .uri(URI.create("https://" + headers.get("host") + path + "?" + query));
    headers.forEach(request::putHeader);
    return AwsV4HttpSigner.create()
        .sign(
            r ->
                r.identity(credentials)
                    .request(request.build())
                    .putProperty(AwsV4HttpSigner.SERVICE_SIGNING_NAME, "s3")
                    .putProperty(AwsV4HttpSigner.REGION_NAME, "eu-west-3")
                    .putProperty(AwsV4HttpSigner.DOUBLE_URL_ENCODE, false)
                    .putProperty(AwsV4HttpSigner.NORMALIZE_PATH, false)
                    .putProperty(AwsV4HttpSigner.PAYLOAD_SIGNING_ENABLED, false)
                    .putProperty(AwsV4HttpSigner.SIGNING_CLOCK, Clock.fixed(now, ZoneOffset.UTC)))
        .request()
        .firstMatchingHeader("Authorization")
        .orElseThrow();
  }

  @Test
  void a_signature_is_that_of_the_sdk() {
    BucketUrl bucket = new BucketUrl(true, "s3.test", 9000, "/bucket/");
    SigV4Signer signer = new SigV4Signer("eu-west-3");
    for (int i = 0; i < 200; i++) {
      String secret = "secret" + random.nextInt(2);
      AwsCredentials credentials =
          random.nextBoolean()
              ? AwsBasicCredentials.create("access", secret)
              : AwsSessionCredentials.create("access", secret, "token+/=" + i);
      Instant now = Instant.ofEpochSecond(1_700_000_000L + random.nextInt(300_000));
      String path = bucket.pathOf(text(random.nextInt(20)));
      TreeMap<String, String> headers = new TreeMap<>();
      headers.put("host", bucket.authority());
      headers.put("content-length", Integer.toString(i));
      headers.put("x-amz-meta-crc32c", Integer.toHexString(i));
      String query = "list-type=2&prefix=" + BucketUrl.encoded(text(random.nextInt(9)), false);
      String expected = authorization(credentials, now, path, query, headers);

      signer.sign(credentials, now, "PUT", path, query, headers, SigV4Signer.UNSIGNED);

      assertThat(headers.get("authorization")).as("seed %d, %s", seed, path).isEqualTo(expected);
    }
  }

  @ParameterizedTest
  @CsvSource({
    "http://10.0.0.1:9000, false, /bucket/",
    "http://10.0.0.1:9000/, false, /bucket/",
    "https://s3.test/some/prefix/, false, /some/prefix/bucket/",
    "https://s3.test:443, true, /",
    "http://[::1]:9000, false, /bucket/",
    "'', false, /bucket/",
    "'', true, /"
  })
  void a_request_goes_where_the_sdk_would_send_it(String endpoint, boolean inHost, String path) {
    S3Location location =
        new S3Location("bucket", endpoint, "eu-west-3", S3Credentials.of("a", "b"), inHost);
    LazySdkClient sdk =
        new LazySdkClient(
            location,
            null,
            CaBundle.OF_PROCESS,
            S3ConnectionLimits.DEFAULTS,
            StaticCredentialsProvider.create(AwsBasicCredentials.create("a", "b")),
            new ObjectStoreMetrics());
    BucketUrl theirs = BucketUrl.fromObjectUrl(sdk.urlOfObject());
    sdk.close();
    assertThat(theirs.path()).isEqualTo(path);
    if (!endpoint.isEmpty()) {
      assertThat(BucketUrl.of(location)).isEqualTo(theirs);
    }
  }

  @Test
  void a_key_travels_with_its_slashes_and_a_query_without() {
    BucketUrl bucket = new BucketUrl(false, "10.0.0.1", 9000, "/bucket/");
    assertThat(bucket.pathOf("a/b-_.~9")).isEqualTo("/bucket/a/b-_.~9");
    assertThat(bucket.pathOf("we ird+%é")).isEqualTo("/bucket/we%20ird%2B%25%C3%A9");
    assertThat(BucketUrl.encoded("a/b+", false)).isEqualTo("a%2Fb%2B");
  }
}
