package io.curvefs.objectstore.s3;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.objectstore.ObjectStore;
import io.curvefs.objectstore.testing.MemoryS3Server;
import io.curvefs.objectstore.testing.S3ErrorResponse;
import java.io.IOException;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class LifecycleCheckTest {
  private static void assertEffect(String rule, String effect) throws IOException {
    try (MemoryS3Server s3 = MemoryS3Server.start();
        ObjectStore store = S3ObjectStore.open(s3.location("data"), S3ConnectionLimits.DEFAULTS)) {
      s3.bucket("data").enableVersioning();
      s3.bucket("data").setLifecycleRules("<Rule>" + rule + "</Rule>");

      assertThat(
              store
                  .findHarmfulRule("fs/")
                  .orElse(store.keepsOldVersions("fs/data/") ? "nothing" : "old versions"))
          .contains(effect);
    }
  }

  @ParameterizedTest
  @CsvSource({
    "<Expiration><Days>3</Days></Expiration>, expires",
    "<Expiration><Date>2030-01-01T00:00:00Z</Date></Expiration>, expires",
    "<Prefix>fs/meta/</Prefix><Expiration><Days>3</Days></Expiration>, expires",
    "<Filter><And><Prefix>f</Prefix><ObjectSizeLessThan>9</ObjectSizeLessThan></And></Filter><Expiration><Days>3</Days></Expiration>, expires",
    "<Filter><Not><Prefix>logs/</Prefix></Not></Filter><Expiration><Days>3</Days></Expiration>, expires",
    "<Filter><Not><Prefix>fs/</Prefix></Not></Filter><Expiration><Days>3</Days></Expiration>, nothing",
    "<Filter><Not><Prefix>fs/</Prefix><Tag><Key>a</Key></Tag></Not></Filter><Expiration><Days>3</Days></Expiration>, expires",
    "<Filter><ObjectSizeGreaterThan>4194303</ObjectSizeGreaterThan></Filter><Expiration><Days>3</Days></Expiration>, expires",
    "<Filter><ObjectSizeGreaterThan>4194304</ObjectSizeGreaterThan></Filter><Expiration><Days>3</Days></Expiration>, expires",
    "<Filter><Not><ObjectSizeGreaterThan>5000000</ObjectSizeGreaterThan></Not></Filter><Expiration><Days>3</Days></Expiration>, expires",
    "<Filter><Not><Suffix>.log</Suffix></Not></Filter><Expiration><Days>3</Days></Expiration>, expires",
    "<Filter><ObjectSizeGreaterThan>5000000</ObjectSizeGreaterThan></Filter><Expiration><Days>3</Days></Expiration>, nothing",
    "<Filter><Prefix>logs/</Prefix></Filter><Expiration><Days>3</Days></Expiration>, nothing",
    "<Filter><Tag><Key>a</Key><Value>b</Value></Tag></Filter><Expiration><Days>3</Days></Expiration>, nothing",
    "<Transition><StorageClass>GLACIER</StorageClass></Transition><Transition><StorageClass>STANDARD_IA</StorageClass></Transition>, archives",
    "<Transition><StorageClass>DEEP_ARCHIVE</StorageClass></Transition>, archives",
    "<Transition><Days>30</Days><StorageClass>GLACIER_IR</StorageClass></Transition>, nothing",
    "<NoncurrentVersionTransition><StorageClass>GLACIER</StorageClass></NoncurrentVersionTransition>, nothing",
    "<AbortIncompleteMultipartUpload><Days>1</Days></AbortIncompleteMultipartUpload><Expiration/>, nothing",
    "<NoncurrentVersionExpiration><NoncurrentDays>3</NoncurrentDays></NoncurrentVersionExpiration>, old versions",
    "<NoncurrentVersionExpiration/><Expiration><ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker></Expiration>, old versions"
  })
  void a_rule_of_s3_has_its_effect_only_while_it_is_enabled(String rule, String effect)
      throws IOException {
    assertEffect("<Status>Enabled</Status>" + rule, effect);
    assertEffect("<Status>Disabled</Status>" + rule, "nothing");
  }

  @ParameterizedTest
  @CsvSource({
    "<Delete/>, <Age>30</Age>, expires",
    "<Delete/>, <IsLive>true</IsLive><Age>30</Age>, expires",
    "<Delete/>, <Age>1</Age><MatchesPrefix>logs/</MatchesPrefix><MatchesPrefix>fs/</MatchesPrefix>, expires",
    "<Delete/>, <Age>1</Age><MatchesPrefix><Prefix>fs/</Prefix><Prefix>logs/</Prefix></MatchesPrefix>, expires",
    "<Delete/>, <Age>1</Age><MatchesPrefix><Prefix>logs/</Prefix></MatchesPrefix>, nothing",
    "<Delete/>, <Age>1</Age><MatchesSuffix>.log</MatchesSuffix><MatchesSuffix>.tar.gz</MatchesSuffix>, nothing",
    "<Delete/>, <Age>1</Age><MatchesSuffix><Suffix>.log</Suffix><Suffix>.json</Suffix></MatchesSuffix>, expires",
    "<Delete/>, <Age>1</Age><MatchesSuffix>.heartbeat</MatchesSuffix>, expires",
    "<Delete/>, <Age>1</Age><MatchesSuffix>.revoked</MatchesSuffix>, expires",
    "<Delete/>, <Age>1</Age><MatchesSuffix>.123Z/manifest</MatchesSuffix>, expires",
    "<Delete/>, <Age>1</Age><MatchesSuffix>0</MatchesSuffix>, expires",
    "<Delete/>, <DaysSinceCustomTime>1</DaysSinceCustomTime>, nothing",
    "<Delete/>, <NumberOfNewerVersions>1</NumberOfNewerVersions>, nothing",
    "<Delete/>, <IsLive>false</IsLive>, old versions",
    "<Delete/>, <DaysSinceNoncurrentTime>3</DaysSinceNoncurrentTime><MatchesPrefix>fs/</MatchesPrefix>, old versions",
    "<SetStorageClass>ARCHIVE</SetStorageClass>, <Age>30</Age>, nothing"
  })
  void a_rule_of_google_is_understood(String action, String condition, String effect)
      throws IOException {
    assertEffect("<Action>" + action + "</Action><Condition>" + condition + "</Condition>", effect);
  }

  @Test
  void a_store_that_does_not_implement_rules_is_asked_once() throws IOException {
    try (MemoryS3Server s3 = MemoryS3Server.start();
        ObjectStore store = S3ObjectStore.open(s3.location("data"), S3ConnectionLimits.DEFAULTS)) {
      s3.beforeRequest(
          request -> {
            throw new S3ErrorResponse(501, "NotImplemented");
          });

      assertThat(store.findHarmfulRule("fs/")).isEmpty();
      assertThat(store.findHarmfulRule("fs/")).isEmpty();
      assertThat(s3.requests()).hasSize(1);
    }
  }
}
