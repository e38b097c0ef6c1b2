package io.flaredb.it.console;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.flaredb.it.fault.Prerequisites;
import io.flaredb.it.process.FlareProcess;
import io.flaredb.it.process.Installation;
import java.io.File;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.logging.Level;
import java.util.stream.Stream;
import org.awaitility.core.ThrowingRunnable;
import org.jspecify.annotations.Nullable;
import org.openqa.selenium.By;
import org.openqa.selenium.Keys;
import org.openqa.selenium.OutputType;
import org.openqa.selenium.WebDriverException;
import org.openqa.selenium.chrome.ChromeDriver;
import org.openqa.selenium.chrome.ChromeDriverService;
import org.openqa.selenium.chrome.ChromeOptions;
import org.openqa.selenium.logging.LogEntry;
import org.openqa.selenium.logging.LogType;

/** Headless Chromium. Each method waits until the page has the element that it needs. */
final class Browser implements AutoCloseable {
    private final ChromeDriver driver;

    Browser() {
        // With both paths given, Selenium downloads nothing.
        var service =
                new ChromeDriverService.Builder()
                        .usingDriverExecutable(executable("chromedriver"))
                        .withTimeout(FlareProcess.DEADLINE)
                        .build();
        var options =
                new ChromeOptions()
                        .setBinary(executable("google-chrome", "chromium"))
                        .addArguments(
                                "--headless",
                                "--no-sandbox",
                                "--disable-dev-shm-usage",
                                "--disable-gpu",
                                "--hide-scrollbars",
                                "--no-proxy-server",
                                "--window-size=1280,1000");
        options.setAcceptInsecureCerts(true);
        driver = new ChromeDriver(service, options);
    }

    private static File executable(String... names) {
        Optional<File> found =
                Stream.of(System.getenv().getOrDefault("PATH", "").split(File.pathSeparator))
                        .flatMap(directory ->
                                Stream.of(names).map(name -> new File(directory, name)))
                        .filter(File::canExecute)
                        .findFirst();
        if (found.isEmpty()) {
            Prerequisites.skipOrFail(String.join(" or ", names));
        }
        return found.orElseThrow();
    }

    /** Loads the page again, also if only the fragment differs. */
    void open(String url) {
        retry(() -> { // a server may still be starting
            driver.get("about:blank");
            driver.get(url);
        });
    }

    /** Waits until the page shows all the texts, and returns the complete page as HTML. */
    String awaitText(String... texts) {
        retry(() ->
                assertThat(String.valueOf(script("return document.body.innerText")))
                        .contains(texts));
        return String.valueOf(driver.getPageSource());
    }

    /** Activates the link or button with this text by keyboard. */
    void press(String text) {
        retry(() ->
                driver.findElement(
                                By.xpath(
                                        "//*[self::a or self::button][not(@disabled)][normalize-space()='%s']"
                                                .formatted(text)))
                        .sendKeys(Keys.ENTER));
    }

    /** Changes the check box with this label. */
    void toggle(String label) {
        retry(() ->
                driver.findElement(
                                By.xpath("//label[normalize-space()='%s']/input".formatted(label)))
                        .sendKeys(Keys.SPACE));
    }

    /** Waits until the elements that a selector matches have exactly these texts. */
    void awaitTexts(String selector, String... texts) {
        retry(() ->
                assertThat(
                                script(
                                        "return [...document.querySelectorAll(arguments[0])].map(each => each.textContent)",
                                        selector))
                        .as(selector)
                        .isEqualTo(List.of(texts)));
    }

    /** Waits until the text of the first element that a selector matches contains a pattern. */
    void awaitPattern(String selector, String pattern) {
        retry(() ->
                assertThat(driver.findElement(By.cssSelector(selector)).getText())
                        .containsPattern(pattern));
    }

    /** Replaces the content of a field. */
    void type(String selector, String text) {
        retry(() ->
                driver.findElement(By.cssSelector(selector))
                        .sendKeys(Keys.chord(Keys.CONTROL, "a"), text));
    }

    /**
     * Waits until the page has sent this many further requests, so that its charts have samples.
     */
    void awaitPolls(long count) {
        script("performance.clearResourceTimings()");
        retry(() ->
                assertThat(
                                script(
                                        "return performance.getEntriesByType('resource').length >= arguments[0]",
                                        count))
                        .isEqualTo(true));
    }

    void awaitCount(String selector, int count) {
        retry(() ->
                assertThat(driver.findElements(By.cssSelector(selector)))
                        .as(selector)
                        .hasSize(count));
    }

    /** Runs a script in the page, and waits for the result if it is a promise. */
    @Nullable Object script(String source, Object... arguments) {
        return driver.executeScript(source, arguments);
    }

    void setWidth(int pixels) {
        setSize(pixels, 900);
    }

    void setSize(int width, int height) {
        driver.executeCdpCommand(
                "Emulation.setDeviceMetricsOverride",
                Map.of("width", width, "height", height, "deviceScaleFactor", 1, "mobile", false));
    }

    /**
     * Returns the script errors and policy violations since the last call. Failed API requests are
     * expected.
     */
    List<String> errors() {
        return driver.manage().logs().get(LogType.BROWSER).getAll().stream()
                .filter(entry -> entry.getLevel().equals(Level.SEVERE))
                .map(LogEntry::getMessage)
                .filter(message -> !message.matches("\\S+/api/\\w+ - Failed to load resource.*"))
                .toList();
    }

    /** Writes {@code tests/rdb-it/target/screenshots/NAME.png}. */
    void screenshot(String name) throws IOException {
        Path directory =
                Files.createDirectories(
                        Installation.root().resolve("tests/rdb-it/target/screenshots"));
        Files.write(directory.resolve(name + ".png"), driver.getScreenshotAs(OutputType.BYTES));
    }

    private static void retry(ThrowingRunnable step) {
        await().atMost(FlareProcess.DEADLINE)
                .pollDelay(Duration.ZERO)
                .ignoreExceptionsInstanceOf(WebDriverException.class)
                .untilAsserted(step);
    }

    @Override
    public void close() {
        driver.quit();
    }
}
