package io.flaredb.compare.report;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.compare.load.ScenarioResult;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import javax.imageio.ImageIO;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class ThroughputChartTest {
    @Test
    void plotsOnePanelPerLoadEvenIfASystemLacksResults(@TempDir Path directory) throws IOException {
        SampleTable samples = new SampleTable();
        for (String scenario :
                List.of(
                        "put:1",
                        "get:1",
                        "put:256",
                        "put:256:256",
                        "put:256:256@cold",
                        "put:512:256@overload")) {
            samples.add("flaredb", 1, result(scenario));
        }
        samples.add("etcd", 1, result("get:1"));
        Path file = directory.resolve("chart.png");

        ThroughputChart.write(samples, 3, file);

        assertThat(ImageIO.read(file.toFile()).getHeight()).isEqualTo(3 * 400);
    }

    @Test
    void plotsGoodputEvenIfASystemLacksResults(@TempDir Path directory) throws IOException {
        SampleTable samples = new SampleTable();
        samples.add("flaredb", 1, result("put:256@overload"));
        samples.add("flaredb", 1, result("put:512@overload"));
        samples.add("etcd", 1, result("get:1"));
        Path file = directory.resolve("chart.png");

        GoodputChart.write(samples, 3, file);

        assertThat(file).isNotEmptyFile();
    }

    private static ScenarioResult result(String scenario) {
        return new ScenarioResult(scenario, 2_500, 1, 1, null, null, 0, 0, 0, 0, null);
    }
}
