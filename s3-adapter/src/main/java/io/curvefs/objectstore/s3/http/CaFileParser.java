package io.curvefs.objectstore.s3.http;

import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.BufferUnderflowException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.cert.Certificate;
import java.security.cert.CertificateException;
import java.security.cert.CertificateFactory;
import java.util.ArrayList;
import java.util.Base64;
import java.util.Collection;
import java.util.HexFormat;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Reads a CA file as OpenSSL does: text, keys and CRLs between the certificates are ignored. Also
 * reads DER and PKCS #7. The JDK's own parser rejects a file that has other PEM blocks.
 */
public final class CaFileParser {
  private static final Logger log = LoggerFactory.getLogger(CaFileParser.class);
  private static final int BYTES_MAX = 64 << 20;

  /** Concatenated files leave byte order marks, or the end of a block, before the next block. */
  private static final Pattern BEGIN =
      Pattern.compile(
          "(?:^|(?<=[\r\n]|[A-Z0-9]-----))[\\uFEFF ]*+"
              + "-----BEGIN ((?:X509 |TRUSTED )?CERTIFICATE|PKCS7)----- *+[\r\n]");

  // The DER tags of the two lists of purposes that follow a TRUSTED CERTIFICATE.
  private static final byte TRUSTED_FOR = 0x30;
  private static final byte REJECTED_FOR = (byte) 0xA0;

  /** The object identifiers serverAuth and anyExtendedKeyUsage. */
  private static final List<ByteBuffer> SERVER_PURPOSES =
      List.of(
          ByteBuffer.wrap(HexFormat.of().parseHex("2b06010505070301")),
          ByteBuffer.wrap(HexFormat.of().parseHex("551d2500")));

  private CaFileParser() {}

  /** Returns the certificates that may vouch for a server; at least one. */
  public static List<Certificate> read(Path file) throws IOException, CertificateException {
    byte[] bytes;
    try (InputStream in = Files.newInputStream(file)) {
      bytes = in.readNBytes(BYTES_MAX);
    }
    // Text that was copied from a web page may have no-break spaces.
    String text = new String(bytes, StandardCharsets.UTF_8).replaceAll("\\h", " ");
    List<Certificate> certificates = new ArrayList<>();
    String problem = "it has no line -----BEGIN CERTIFICATE----- in ASCII or UTF-8";
    Matcher begin = BEGIN.matcher(text);
    while (begin.find()) {
      try {
        int end = text.indexOf("-----END " + begin.group(1), begin.end());
        byte[] der =
            Base64.getDecoder().decode(text.substring(begin.end(), end).replaceAll("\\s", ""));
        ByteBuffer rest = ByteBuffer.wrap(der);
        ByteBuffer unused = nextValue(rest);
        int length = rest.position();
        if (begin.group(1).startsWith("TRUSTED")
            && rest.hasRemaining()
            && !allowsServers(nextValue(rest))) {
          problem = describe(text, begin) + " is marked as not trusted for servers";
        } else {
          certificates.addAll(decode(der, length));
        }
      } catch (IllegalArgumentException | IndexOutOfBoundsException | BufferUnderflowException e) {
        throw new CertificateException(describe(text, begin) + " is incomplete or damaged", e);
      } catch (CertificateException e) {
        // OpenSSL supports more algorithms, and one such certificate must not disable the others.
        problem = describe(text, begin) + " is not supported (" + e.getMessage() + ")";
        log.warn("ignoring a part of the CA bundle {}: {}", file, problem);
      }
    }
    if (!text.contains("-----BEGIN")) {
      try {
        certificates.addAll(decode(bytes, bytes.length));
      } catch (CertificateException e) {
        throw new CertificateException(problem, e);
      }
    }
    if (certificates.isEmpty()) {
      throw new CertificateException(problem);
    }
    return certificates;
  }

  private static String describe(String text, Matcher begin) {
    return "the certificate in line " + text.substring(0, begin.end()).lines().count();
  }

  private static Collection<? extends Certificate> decode(byte[] der, int length)
      throws CertificateException {
    return CertificateFactory.getInstance("X.509")
        .generateCertificates(new ByteArrayInputStream(der, 0, length));
  }

  /** Evaluates OpenSSL's trust settings. System bundles use them to list distrusted CAs too. */
  private static boolean allowsServers(ByteBuffer settings) {
    while (settings.hasRemaining()) {
      byte tag = settings.get(settings.position());
      ByteBuffer value = nextValue(settings);
      if ((tag == TRUSTED_FOR && !namesServers(value))
          || (tag == REJECTED_FOR && namesServers(value))) {
        return false;
      }
    }
    return true;
  }

  private static boolean namesServers(ByteBuffer purposes) {
    while (purposes.hasRemaining()) {
      if (SERVER_PURPOSES.contains(nextValue(purposes))) {
        return true;
      }
    }
    return false;
  }

  /** Consumes one DER element, and returns its content. */
  private static ByteBuffer nextValue(ByteBuffer der) {
    int length = der.getShort() & 0xFF;
    if (length == 0x80) { // BER's indefinite length, with which some PKCS #7 files begin
      length = der.remaining();
    } else if (length > 0x80) {
      int digits = length - 0x80;
      for (length = 0; digits > 0; digits--) {
        length = (length << 8) | (der.get() & 0xFF);
      }
    }
    ByteBuffer value = der.slice(der.position(), length);
    der.position(der.position() + length);
    return value;
  }
}
