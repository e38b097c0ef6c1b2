package io.flaredb.cli;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Mistyped commands and options get a suggestion if a similar name exists. */
class SuggestionsTest {
    @ParameterizedTest
    @CsvSource({
        "raw delte k, delete",
        "statu, status",
        "region transfer 1, transfer-leader",
        "cas put k v --exepct 1, --expect"
    })
    void suggestsTheMostSimilarNameFirst(String arguments, String suggestion) {
        assertThat(CliRun.words(arguments).err()).contains("; did you mean " + suggestion);
    }

    @ParameterizedTest
    @ValueSource(strings = {"xyzzy", "raw x", "raw get k --zzz", "dev -o"})
    void suggestsNothingWithoutASimilarName(String arguments) {
        assertThat(CliRun.words(arguments).err())
                .contains("unknown ")
                .doesNotContain("did you mean");
    }

    @Test
    void suggestsNoHiddenCommandOrOption() {
        assertThat(CliRun.words("aot-trai").err()).doesNotContain("aot-train");
        assertThat(CliRun.words("dev --stop-with").err()).doesNotContain("--stop-with-parent");
    }
}
