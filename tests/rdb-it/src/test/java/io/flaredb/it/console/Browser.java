package io.flaredb.it.console;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.flaredb.it.fault.Prerequisites;
import io.flaredb.it.process.FlareProcess;
import io.flaredb.it.process.Installation;
import io.flaredb.testcerts.TestCertificates;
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
import org.openqa.selenium.WebElement;
import org.openqa.selenium.chrome.ChromeDriver;
import org.openqa.selenium.chrome.ChromeDriverService;
import org.openqa.selenium.chrome.ChromeOptions;
import org.openqa.selenium.interactions.Actions;
import org.openqa.selenium.logging.LogEntry;
import org.openqa.selenium.logging.LogType;

/** Headless Chromium. Each method waits until the page has the element that it needs. */
final class Browser implements AutoCloseable {
    private final ChromeDriver driver;

    Browser() {
        this(Map.of(), Map.of());
    }

    private Browser(Map<String, String> environment, Map<String, Object> preferences) {
        // With both paths given, Selenium downloads nothing.
        var service =
                new ChromeDriverService.Builder()
                        .usingDriverExecutable(executable("chromedriver"))
                        .withEnvironment(environment)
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
        options.setExperimentalOption("prefs", preferences);
        driver = new ChromeDriver(service, options);
    }

    /**
     * Starts a browser that presents a client certificate to a site without asking.
     *
     * @param home an empty directory, which gets the NSS database with the certificate
     */
    static Browser withCertificate(TestCertificates.Identity client, String url, Path home)
            throws IOException, InterruptedException {
        String database = "sql:" + Files.createDirectories(home.resolve(".pki/nssdb"));
        String bundle = home.resolve("client.p12").toString();
        run(
                "openssl",
                "pkcs12",
                "-export",
                "-in",
                client.cert().toString(),
                "-inkey",
                client.key().toString(),
                "-out",
                bundle,
                "-passout",
                "pass:test");
        run("certutil", "-N", "-d", database, "--empty-password");
        run("pk12util", "-i", bundle, "-d", database, "-W", "test");
        var anyCertificate = Map.of("setting", Map.of("filters", List.of(Map.of())));
        return new Browser(
                Map.of("HOME", home.toString(), "XDG_DATA_HOME", home.resolve("data").toString()),
                Map.of(
                        "profile.content_settings.exceptions.auto_select_certificate",
                        Map.of(url.replaceAll("/$", "") + ",*", anyCertificate)));
    }

    private static void run(String... command) throws IOException, InterruptedException {
        Prerequisites.program(command[0]);
        Process process = new ProcessBuilder(command).redirectErrorStream(true).start();
        String output = new String(process.getInputStream().readAllBytes(), UTF_8);
        assertThat(process.waitFor()).as(output).isZero();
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

    void back() {
        driver.navigate().back();
    }

    void reload() {
        driver.navigate().refresh();
    }

    /** Reloads, and returns whether the page requested the prompt that WebDriver accepts unseen. */
    boolean reloadAsks() {
        script(
                "addEventListener('beforeunload', event => sessionStorage.asks = event.defaultPrevented)");
        reload();
        return "true".equals(script("return sessionStorage.asks"));
    }

    /** Waits until the page shows all the texts, and returns the complete page as HTML. */
    String awaitText(String... texts) {
        retry(() ->
                assertThat(String.valueOf(script("return document.body.innerText")))
                        .contains(texts));
        return String.valueOf(driver.getPageSource());
    }

    /**
     * Activates the link or button with this text by keyboard, within the dialog if one is open.
     */
    void press(String text) {
        retry(() ->
                driver.findElement(
                                By.xpath(
                                        "//*[self::a or self::button][not(@disabled)][ancestor::dialog or not(//dialog)][normalize-space()='%s']"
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
        sendKeys(selector, Keys.chord(Keys.CONTROL, "a"), text);
    }

    void sendKeys(String selector, CharSequence... keys) {
        retry(() -> driver.findElement(By.cssSelector(selector)).sendKeys(keys));
    }

    void search(String text) {
        type("[type=search]", text + Keys.ENTER);
    }

    /** Replaces the content of a field through the clipboard. */
    void paste(String selector, String text) {
        script(
                """
                addEventListener("copy", event => {
                  event.clipboardData.setData("text/plain", String.fromCodePoint(...arguments[0]));
                  event.preventDefault();
                  event.stopPropagation();
                }, { capture: true, once: true });
                """,
                text.codePoints().boxed().toList());
        type(selector, Keys.chord(Keys.CONTROL, "c") + Keys.chord(Keys.CONTROL, "v"));
    }

    /** Clicks outside of any dialog. */
    void clickCorner() {
        new Actions(driver).moveToLocation(5, 300).click().perform();
    }

    void awaitValue(String selector, String value) {
        retry(() ->
                assertThat(driver.findElement(By.cssSelector(selector)).getDomProperty("value"))
                        .isEqualTo(value));
    }

    /** Returns the texts of those elements that are wide enough to show all of it. */
    List<String> unclippedTexts(String selector) {
        return driver.findElements(By.cssSelector(selector)).stream()
                .filter(element ->
                        Boolean.TRUE.equals(
                                script(
                                        "return arguments[0].scrollWidth <= arguments[0].clientWidth",
                                        element)))
                .map(WebElement::getText)
                .toList();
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
