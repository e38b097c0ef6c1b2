package io.flaredb.s3;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIllegalArgumentException;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.flaredb.client.InvalidRequestException;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

class S3PrefixTest {
    @ParameterizedTest
    @CsvSource({"s3://bkt, f", "s3://bkt/, f", "s3://bkt/a, a/f", "s3://bkt/a/b c/, a/b c/f"})
    void treatsThePrefixAsADirectory(String url, String key) {
        assertThat(S3Prefix.parse(url).key("f")).isEqualTo(key);
    }

    @ParameterizedTest
    @ValueSource(strings = {"s3://", "s3:///a", "s3://bkt//a", "s3://bkt/../a", "s3://host:1/a"})
    void rejectsAMalformedUrl(String url) {
        assertThatThrownBy(() -> S3Prefix.parse(url))
                .isInstanceOf(InvalidRequestException.class)
                .hasMessageContainingAll(url, "s3://BUCKET/PREFIX");
    }

    @ParameterizedTest
    @CsvSource({"a/tue, a/mon, ../mon", "a/b/c, x, ../../../x", "a/inner, a, ..", "a, '', .."})
    void findsABaseByItsRelativePath(String backup, String base, String path) {
        S3Prefix from = S3Prefix.parse("s3://bkt/" + backup);
        S3Prefix to = S3Prefix.parse("s3://bkt/" + base);

        assertThat(from.pathTo(to)).isEqualTo(path);
        assertThat(from.resolve(path)).isEqualTo(to);
    }

    @Test
    void aPathCannotLeaveTheBucket() {
        assertThatIllegalArgumentException()
                .isThrownBy(() -> S3Prefix.parse("s3://bkt/a").resolve("../../other/a"));
    }
}
