package io.flaredb.compare.report;

import java.awt.Graphics2D;
import java.awt.image.BufferedImage;
import java.io.IOException;

/** Prepares AWT for drawing the text of a chart. */
final class Fonts {
    private Fonts() {}

    /**
     * Puts the JVM into headless mode, so that no display is needed.
     *
     * @throws IOException if the JVM finds no fonts
     */
    static void require() throws IOException {
        System.setProperty("java.awt.headless", "true");
        Graphics2D graphics = new BufferedImage(1, 1, BufferedImage.TYPE_INT_RGB).createGraphics();
        try {
            graphics.getFontMetrics();
        } catch (RuntimeException | LinkageError | InternalError e) { // AWT can throw any of these
            throw new IOException(
                    "no fonts are available for the plot; install fontconfig and a font", e);
        } finally {
            graphics.dispose();
        }
    }
}
