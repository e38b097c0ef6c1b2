package io.flaredb.s3;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.io.InputStream;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import software.amazon.awssdk.awscore.exception.AwsErrorDetails;
import software.amazon.awssdk.core.exception.SdkClientException;
import software.amazon.awssdk.core.interceptor.Context;
import software.amazon.awssdk.core.interceptor.ExecutionAttributes;
import software.amazon.awssdk.core.interceptor.ExecutionInterceptor;
import software.amazon.awssdk.http.SdkHttpMethod;
import software.amazon.awssdk.services.s3.model.S3Exception;

/**
 * Fails a write whose response has the status 200 and an error as its body. The SDK detects that
 * only for operations that return XML, and would report the write as successful.
 */
final class ErrorBodyInterceptor implements ExecutionInterceptor {
    private static final int MAX_BODY_BYTES = 64 << 10;
    private static final Pattern ERROR = Pattern.compile("(?s)<Error\\b.*?<Code>(.*?)</Code>");

    @Override
    public void afterTransmission(Context.AfterTransmission context, ExecutionAttributes unused) {
        if (context.httpRequest().method() == SdkHttpMethod.GET
                || context.httpResponse().statusCode() != 200) {
            return;
        }
        Matcher error = ERROR.matcher(context.responseBody().map(this::read).orElse(""));
        if (error.find()) {
            throw S3Exception.builder()
                    .statusCode(200)
                    .awsErrorDetails(
                            AwsErrorDetails.builder()
                                    .errorCode(error.group(1))
                                    .sdkHttpResponse(context.httpResponse())
                                    .build())
                    .build();
        }
    }

    /** Reading to the end releases the connection. */
    private String read(InputStream body) {
        try {
            return new String(body.readNBytes(MAX_BODY_BYTES), UTF_8);
        } catch (IOException e) {
            throw SdkClientException.create("cannot read the response: " + e.getMessage(), e);
        }
    }
}
