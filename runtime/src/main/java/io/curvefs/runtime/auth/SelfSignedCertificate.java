package io.curvefs.runtime.auth;

import java.io.ByteArrayOutputStream;
import java.nio.charset.StandardCharsets;
import java.security.GeneralSecurityException;
import java.security.KeyPair;
import java.security.Signature;
import java.util.Arrays;
import java.util.HexFormat;

/**
 * Builds the minimal X.509 certificate (RFC 5280, version 1) that TLS accepts. It only wraps a
 * public key that peers identify by fingerprint; its name and dates are never checked.
 *
 * <p>Java has no public API for this, and a library would have to be loaded by every command.
 */
final class SelfSignedCertificate {
  private static final int SEQUENCE = 0x30;
  private static final int BIT_STRING = 0x03;
  private static final byte[] SERIAL_ONE = hex("020101");
  private static final byte[] ED25519 = hex("300506032b6570");

  /** CN=curvefs. */
  private static final byte[] NAME = hex("30123110300e06035504030c0763757276656673");

  private static final byte[] UNLIMITED_VALIDITY =
      element(
          SEQUENCE, element(0x17, ascii("260101000000Z")), element(0x18, ascii("99991231235959Z")));

  private SelfSignedCertificate() {}

  /** Returns the DER-encoded certificate for an Ed25519 key pair. */
  static byte[] certificate(KeyPair keys) throws GeneralSecurityException {
    byte[] body =
        element(
            SEQUENCE,
            SERIAL_ONE,
            ED25519,
            NAME,
            UNLIMITED_VALIDITY,
            NAME,
            keys.getPublic().getEncoded());
    Signature signer = Signature.getInstance("Ed25519");
    signer.initSign(keys.getPrivate());
    signer.update(body);
    return element(SEQUENCE, body, ED25519, element(BIT_STRING, new byte[1], signer.sign()));
  }

  /** Encodes a DER element whose content is shorter than 256 bytes. */
  private static byte[] element(int tag, byte[]... parts) {
    int length = Arrays.stream(parts).mapToInt(part -> part.length).sum();
    ByteArrayOutputStream out = new ByteArrayOutputStream();
    out.write(tag);
    if (length >= 0x80) {
      out.write(0x81);
    }
    out.write(length);
    Arrays.stream(parts).forEach(out::writeBytes);
    return out.toByteArray();
  }

  private static byte[] hex(String digits) {
    return HexFormat.of().parseHex(digits);
  }

  private static byte[] ascii(String text) {
    return text.getBytes(StandardCharsets.US_ASCII);
  }
}
