package io.curvefs.objectstore.testing;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.stream.Collectors.joining;

import io.curvefs.objectstore.S3Credentials;
import java.net.URLEncoder;
import java.security.GeneralSecurityException;
import java.security.MessageDigest;
import java.util.Arrays;
import java.util.HexFormat;
import java.util.TreeMap;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import javax.crypto.Mac;
import javax.crypto.spec.SecretKeySpec;

/** Verifies signatures as S3 does: from the decoded request, which it encodes again. */
final class SigV4Verifier {
  private static final Pattern AUTHORIZATION =
      Pattern.compile(".*Credential=[^/]*/([^,]*), ?SignedHeaders=([^,]*), ?Signature=(.*)");

  private SigV4Verifier() {}

  /**
   * Throws unless the request was signed with these keys.
   *
   * @param path the decoded path
   */
  static void verify(LoggedS3Request request, String path, S3Credentials.StaticKeys keys) {
    Matcher parts = AUTHORIZATION.matcher(request.headers().getOrDefault("authorization", ""));
    if (!parts.matches()) {
      throw new S3ErrorResponse(403, "AccessDenied");
    }
    if (!request.accessKey().equals(keys.accessKey())) {
      throw new S3ErrorResponse(403, "InvalidAccessKeyId");
    }
    String canonical =
        String.join(
            "\n",
            request.method(),
            encode(path).replace("%2F", "/"),
            new TreeMap<>(request.query())
                .entrySet().stream()
                    .map(each -> each.getKey() + "=" + encode(each.getValue()))
                    .collect(joining("&")),
            Arrays.stream(parts.group(2).split(";", -1))
                .map(name -> name + ":" + request.headers().get(name) + "\n")
                .collect(joining()),
            parts.group(2),
            request.headers().get("x-amz-content-sha256"));
    String time = request.headers().get("x-amz-date");
    if (!sign(canonical, time, parts.group(1), keys.secretKey()).equals(parts.group(3))) {
      throw new S3ErrorResponse(403, "SignatureDoesNotMatch");
    }
  }

  private static String sign(String canonical, String time, String scope, String secret) {
    try {
      byte[] key = ("AWS4" + secret).getBytes(UTF_8);
      for (String part : scope.split("/", -1)) {
        key = mac(key, part);
      }
      HexFormat hex = HexFormat.of();
      byte[] hash = MessageDigest.getInstance("SHA-256").digest(canonical.getBytes(UTF_8));
      return hex.formatHex(
          mac(key, String.join("\n", "AWS4-HMAC-SHA256", time, scope, hex.formatHex(hash))));
    } catch (GeneralSecurityException e) {
      throw new IllegalStateException(e);
    }
  }

  private static byte[] mac(byte[] key, String text) throws GeneralSecurityException {
    Mac mac = Mac.getInstance("HmacSHA256");
    mac.init(new SecretKeySpec(key, "HmacSHA256"));
    return mac.doFinal(text.getBytes(UTF_8));
  }

  private static String encode(String text) {
    return URLEncoder.encode(text, UTF_8)
        .replace("+", "%20")
        .replace("*", "%2A")
        .replace("%7E", "~");
  }
}
