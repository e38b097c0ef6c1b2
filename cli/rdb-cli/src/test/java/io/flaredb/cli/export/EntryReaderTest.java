package io.flaredb.cli.export;

import static io.flaredb.bytes.Bytes.utf8;
import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.flaredb.bytes.Bytes;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.SequenceInputStream;
import java.nio.charset.Charset;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

class EntryReaderTest {
    private static final String LINE = "{\"space\":\"cas\",\"key\":\"k\",\"value\":\"ü\"}";
    private static final ExportEntry ENTRY =
            new ExportEntry(true, utf8("k"), utf8("ü"), Optional.empty());

    static List<ExportEntry> read(byte[] input) {
        EntryReader reader = new EntryReader(new ByteArrayInputStream(input));
        return Stream.generate(reader::next).takeWhile(Objects::nonNull).toList();
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "X\nX\n",
                "X\r\n\r\nX",
                "X\rX",
                "XX",
                "[X,X]",
                "[\n  X,\n  X,\n]\n",
                "[X]\n[]\n[X]",
                "\036X\n\036X\n"
            })
    void readsObjectsInSequenceOrInArrays(String layout) {
        String indented = LINE.replace(",", ",\n    ");

        assertThat(read(layout.replace("X", LINE).getBytes(UTF_8))).containsExactly(ENTRY, ENTRY);
        assertThat(read(layout.replace("X", indented).getBytes(UTF_8)))
                .containsExactly(ENTRY, ENTRY);
    }

    @ParameterizedTest
    @ValueSource(strings = {"UTF-8", "UTF-16LE", "UTF-16BE"})
    void readsAFileWithAByteOrderMark(Charset charset) {
        assertThat(read(("\uFEFF" + LINE).getBytes(charset))).containsExactly(ENTRY);
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "{'space':'cas','key':'k','key_base64':null,'value':'ü','ttl_ms':null}",
                "{'space':'cas','key':'k','key_base64':NaN,'value':'ü','ttl_ms':NaN}",
                "{'space':'cas','key':'k','key_base64':'','value':'','value_base64':'w7w=','ttl_ms':''}",
                "{'Space':'CAS ','KEY':'k','value ':'ü'}"
            })
    void readsFieldsAsATableWritesThem(String object) {
        assertThat(read(object.replace('\'', '"').getBytes(UTF_8))).containsExactly(ENTRY);
    }

    @ParameterizedTest
    @ValueSource(strings = {"3600000", "3600000.0", "3.6e+06", "\"3600000\"", "\" 3600000.00\""})
    void readsAWholeNumberInAnySpelling(String ttl) {
        String object = LINE.replace("}", ",\"ttl_ms\":" + ttl + "}");

        assertThat(read(object.getBytes(UTF_8)).getFirst().ttl()).contains(Duration.ofHours(1));
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            textBlock =
                    """
                    [["raw","a",""]] | found an array instead of an object
                    {"key":"a","value":""} | space is missing
                    {"space":"raw","key":"","value":""} | key is empty
                    {"space":"raw","key":"a"} | one of value and value_base64
                    {"space":"raw","key":"a","value":null} | one of value and value_base64
                    {"space":"raw","key":"a","key_base64":"YQ=="} | one of key and key_base64
                    {"space":"raw","key_base64":"!"} | key_base64 is not valid base64
                    {"space":"raw","key":"\\ud800","value":""} | surrogate
                    {"space":"raw","key":"ÿ"} | invalid UTF-8
                    {"key":null,"Key":"b"} | key occurs twice
                    {"value":{}} | value is an object; it must be a JSON string
                    {"key":7} | key is a number; it must be a JSON string
                    {"ttl":1} | unknown field "ttl"
                    {"space":"raw","key":"a","value":"","ttl_ms":1} | a raw key cannot have ttl_ms
                    {"space":"cas","key":"a","value":"","ttl_ms":0} | TTL is 0 ms
                    {"space":"cas","key":"a","value":"","ttl_ms":1.5} | must be an integer
                    {"space":"cas","key":"a","value":"","ttl_ms":1e999999999} | must be an integer
                    {"space":"cas","key":"a","value":"","ttl_ms":Infinity} | must be an integer
                    {"space":"cas","key":"a","value":"","ttl_ms":"60.000"} | without separators
                    """)
    void explainsWhyAnEntryIsInvalid(String input, String message) {
        assertThatThrownBy(() -> read(input.getBytes(ISO_8859_1)))
                .isInstanceOf(IllegalArgumentException.class)
                .hasMessageContaining(message);
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            textBlock =
                    """
                    X~~{"space":"raw"~X | line 3: invalid JSON near line 4, column 1
                    X~oops | line 2: invalid JSON
                    X oops | line 1, entry 2: invalid JSON
                    X~{~"space":"raw"~} | line 2: exactly one of key
                    [~X,~X,~{}~] | line 4, entry 3: space is missing
                    [X,X | line 1, entry 3: invalid JSON: the input is cut off
                    """)
    void namesThePlaceOfAnError(String layout, String message) {
        byte[] input = layout.replace("X", LINE).replace('~', '\n').getBytes(UTF_8);

        assertThatThrownBy(() -> read(input)).hasMessageStartingWith(message);
    }

    @Test
    void rejectsUtf16ThatHasBeenCutAfterALineFeed() {
        byte[] file = ("\n" + LINE + "\n").getBytes(StandardCharsets.UTF_16LE);

        assertThatThrownBy(() -> read(Arrays.copyOfRange(file, 1, file.length)))
                .hasMessageStartingWith("line 1: the input is binary, or UTF-16 without");
    }

    @Test
    void rejectsAnEndlessString() {
        InputStream letters =
                new InputStream() {
                    @Override
                    public int read() {
                        return 'a';
                    }

                    @Override
                    public int read(byte[] bytes, int offset, int length) {
                        Arrays.fill(bytes, offset, offset + length, (byte) 'a');
                        return length;
                    }
                };
        InputStream start = new ByteArrayInputStream("{\"value\":\"".getBytes(UTF_8));

        assertThatThrownBy(new EntryReader(new SequenceInputStream(start, letters))::next)
                .hasMessageStartingWith("line 1: a field is too long");
    }

    @ParameterizedTest
    @CsvSource({"'', '\n', ''", "[, ',', ]"})
    void samplesKeysFromTheWholeFile(
            String open, String between, String close, @TempDir Path directory) throws IOException {
        String object = "{ \"space\":\"raw\",\"key\":\"%04d\",\"value\":\"{\\\"key\\\":{}}\"}";
        String text =
                IntStream.range(0, 4_096)
                        .mapToObj(object::formatted)
                        .collect(Collectors.joining(between, open, close));

        List<Bytes> keys = KeySampler.sample(Files.writeString(directory.resolve("keys"), text));

        assertThat(keys).hasSize(1_024).doesNotHaveDuplicates().isSorted();
        assertThat(keys.getLast()).isGreaterThan(utf8("4000"));
    }
}
