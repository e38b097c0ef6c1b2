package io.flaredb.s3;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class NoProxyListTest {
    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            textBlock =
                    """
                    .corp.test           | s3.corp.test  | true
                    .corp.test           | corp.test     | true
                    corp.test            | s3.corp.test  | true
                    *.corp.test          | s3.corp.test  | true
                    CORP.test.           | S3.corp.Test. | true
                    *                    | s3.corp.test  | true
                    *                    | 10.0.0.1      | true
                    a.test , corp.test   | s3.corp.test  | true
                    a.test corp.test     | s3.corp.test  | true
                    s3.corp.test:9443    | s3.corp.test  | true
                    10.0.0.1:9443        | 10.0.0.1      | true
                    10.0.0.0/8           | 10.200.0.1    | true
                    ::1                  | [::1]         | true
                    [0::1]:9443          | ::1           | true
                    fd00::/8             | fd12::1       | true
                    s3.corp.test:443     | s3.corp.test  | false
                    orp.test             | s3.corp.test  | false
                    s3.corp              | s3.corp.test  | false
                    ''                   | s3.corp.test  | false
                    ,.,[,:,(/            | s3.corp.test  | false
                    0.1,10.0.0.0/99,/,:: | 10.0.0.1      | false
                    10.0.0.0/24          | 10.0.1.1      | false
                    """)
    void matchesTheEntriesOfCurlAndTheAwsCli(String list, String host, boolean expected) {
        assertThat(new NoProxyList(list).contains(host, 9443)).isEqualTo(expected);
    }
}
