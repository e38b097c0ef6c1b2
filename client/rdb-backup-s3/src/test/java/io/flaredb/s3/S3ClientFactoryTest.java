package io.flaredb.s3;

import static org.assertj.core.api.Assertions.assertThat;

import java.net.URI;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class S3ClientFactoryTest {
    @ParameterizedTest
    @CsvSource({
        "s3.amazonaws.com,                              true",
        "s3-fips.dualstack.us-east-1.amazonaws.com,     true",
        "s3.cn-north-1.amazonaws.com.cn,                true",
        "bucket.vpce-1.s3.eu-west-1.vpce.amazonaws.com, true",
        "s3-minio-1.eu-west-1.elb.amazonaws.com,        false",
        "s3-minio-1.elb.eu-west-1.amazonaws.com,        false",
        "ec2-192-0-2-1.compute-1.amazonaws.com,         false",
        "s3.amazonaws.com.corp.test,                    false",
        "s3.notamazonaws.com,                           false"
    })
    void tellsAmazonS3FromOtherServersInAmazonsDomain(String host, boolean expected) {
        assertThat(S3ClientFactory.isAmazonS3(URI.create("https://" + host))).isEqualTo(expected);
    }
}
