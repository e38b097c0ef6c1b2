package io.flaredb.s3;

import io.flaredb.client.InvalidRequestException;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** A bucket and the segments of a key prefix, which is treated like a directory. */
record S3Prefix(String bucket, List<String> segments) {
    private static final Pattern URL = Pattern.compile("s3://([\\w.-]{3,255})((?:/[^/]+)*+)/?");

    static S3Prefix parse(String url) {
        Matcher parts = URL.matcher(url);
        if (parts.matches()) {
            List<String> segments = List.of(parts.group(2).split("/")); // the first one is empty
            if (!segments.contains(".") && !segments.contains("..")) {
                return new S3Prefix(parts.group(1), segments.subList(1, segments.size()));
            }
        }
        throw new InvalidRequestException(
                "the URL is '%s'; it must be s3://BUCKET/PREFIX, without empty, '.' or '..' segments"
                        .formatted(url));
    }

    /** Returns the key of a file. The empty name gives the prefix of all keys. */
    String key(String name) {
        return segments.isEmpty() ? name : String.join("/", segments) + "/" + name;
    }

    /** Returns the relative path to a prefix of the same bucket. */
    String pathTo(S3Prefix other) {
        int shared = 0;
        while (shared < Math.min(segments.size(), other.segments.size())
                && segments.get(shared).equals(other.segments.get(shared))) {
            shared++;
        }
        List<String> path = new ArrayList<>(Collections.nCopies(segments.size() - shared, ".."));
        path.addAll(other.segments.subList(shared, other.segments.size()));
        return String.join("/", path);
    }

    S3Prefix resolve(String relativePath) {
        List<String> resolved = new ArrayList<>(segments);
        for (String segment : relativePath.split("/")) {
            if (!segment.equals("..")) {
                resolved.add(segment);
            } else if (resolved.isEmpty()) {
                throw new IllegalArgumentException(relativePath + " leaves the bucket");
            } else {
                resolved.remove(resolved.size() - 1);
            }
        }
        return new S3Prefix(bucket, List.copyOf(resolved));
    }

    @Override
    public String toString() {
        return "s3://" + bucket + (segments.isEmpty() ? "" : "/" + String.join("/", segments));
    }
}
