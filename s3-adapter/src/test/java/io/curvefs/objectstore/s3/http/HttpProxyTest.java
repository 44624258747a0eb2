package io.curvefs.objectstore.s3.http;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.objectstore.s3.S3ConnectionLimits;
import java.net.URI;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class HttpProxyTest {

  @ParameterizedTest
  @CsvSource(
      delimiter = '|',
      value = {
        "http://10.1.2.3:9000 | 10.0.0.0/8 | true",
        "http://11.1.2.3:9000 | 10.0.0.0/8 | false",
        "http://10.1.2.3:9000 | 10.1.2.3 | true",
        "http://10.1.2.3:9000 | 10.1.2.3:9000 | true",
        "http://10.1.2.3:9000 | 10.1.2.3:9001 | false",
        "http://10.1.2.3:9000 | 10.1.2.0/23:9000 | true",
        "http://10.1.2.3:9000 | 10.1.* | true",
        "http://10.1.2.3:9000 | 10.1.2.3/99, 10/8, x/8, / | false",
        "http://s3.corp:9000 | 10.0.0.0/8 | false",
        "http://s3.corp | .corp | true",
        "http://s3.corp | corp | true",
        "http://s3.corp | *.corp | true",
        "http://s3.corp | S3.Corp:80 | true",
        "https://s3.corp | s3.corp:443 | true",
        "http://s3.corp | orp | false",
        "http://s3.corp | a, b  s3.corp | true",
        "http://s3.corp | * | true",
        "http://s3.corp | , | false",
        "http://[fd00::5]:9000 | fd00::/8 | true",
        "http://[fd00::5]:9000 | [fd00::5]:9000 | true",
        "http://[fd00::5]:9000 | fe00::/8 | false",
        "http://127.0.0.1:9000 | x | true",
        "http://localhost:9000 | x | true"
      })
  void no_proxy_is_read_as_people_write_it(URI url, String without, boolean direct) {
    assertThat(HttpProxy.isDirect(url, without)).isEqualTo(direct);
  }

  @Test
  void only_the_proxy_hears_its_password() {
    HttpProxy proxy = new HttpProxy(URI.create("http://proxy:3128"), "me", "p@ss");
    BucketUrl open = new BucketUrl(false, "s3.corp", 80, "/bucket/");
    BucketUrl secure = new BucketUrl(true, "s3.corp", 443, "/bucket/");
    assertThat(
            new HttpConnectionPool(
                    open,
                    proxy,
                    CaBundle.OF_PROCESS,
                    S3ConnectionLimits.DEFAULTS.connectTimeout(),
                    S3ConnectionLimits.DEFAULTS.stallTimeout(),
                    System::nanoTime)
                .proxyHeaders())
        .containsEntry("proxy-authorization", "Basic bWU6cEBzcw==");
    assertThat(
            new HttpConnectionPool(
                    secure,
                    proxy,
                    CaBundle.OF_PROCESS,
                    S3ConnectionLimits.DEFAULTS.connectTimeout(),
                    S3ConnectionLimits.DEFAULTS.stallTimeout(),
                    System::nanoTime)
                .proxyHeaders())
        .isEmpty();
  }

  @Test
  void the_proxy_is_that_of_the_scheme_and_hides_its_password() {
    Map<String, String> environment =
        Map.of("http_proxy", "http://me:p%40ss@proxy:3128/", "HTTPS_PROXY", "other:8080");
    HttpProxy proxy = HttpProxy.of(URI.create("http://s3.corp"), environment);
    assertThat(proxy).isEqualTo(new HttpProxy(URI.create("http://proxy:3128"), "me", "p@ss"));
    assertThat(proxy).hasToString("http://proxy:3128");
    assertThat(HttpProxy.of(URI.create("https://s3.corp"), environment))
        .hasToString("http://other:8080");
    assertThat(HttpProxy.of(URI.create("https://s3.corp"), Map.of())).isNull();
    assertThatThrownBy(
            () -> HttpProxy.of(URI.create("http://s3.corp"), Map.of("http_proxy", "http://:hush")))
        .hasMessageContaining("http_proxy")
        .hasMessageNotContaining("hush");
  }

  @Test
  void a_proxy_that_is_not_needed_is_not_looked_at() {
    Map<String, String> environment = Map.of("http_proxy", "http://:hush", "no_proxy", ".corp");
    assertThat(HttpProxy.of(URI.create("http://s3.corp"), environment)).isNull();
    assertThat(HttpProxy.of(URI.create("http://127.0.0.1:9000"), environment)).isNull();
  }
}
