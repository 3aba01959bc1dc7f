package example.cases;

import java.awt.image.BufferedImage;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.security.SecureRandom;
import javax.imageio.ImageIO;

/** A challenge of four digits. They are drawn as lines, because a server may have no fonts. */
record Captcha(String answer) {
    private static final SecureRandom RANDOM = new SecureRandom();
    /** The points that each digit connects, on a grid with two columns and three rows. */
    private static final String[] STROKES = {
        "01540", "15", "013245", "0132354", "02315", "102354", "104532", "015", "2015423", "320154"
    };

    static Captcha generate() {
        return new Captcha("%04d".formatted(RANDOM.nextInt(10_000)));
    }

    byte[] drawImage() throws IOException {
        var image = new BufferedImage(128, 48, BufferedImage.TYPE_INT_RGB);
        var pen = image.createGraphics();
        for (char digit : answer.toCharArray()) {
            String points = STROKES[digit - '0'];
            int[] x = points.chars().map(point -> 10 + (point - '0') % 2 * 14 + RANDOM.nextInt(4)).toArray();
            int[] y = points.chars().map(point -> 8 + (point - '0') / 2 * 14 + RANDOM.nextInt(4)).toArray();
            pen.drawPolyline(x, y, points.length());
            pen.translate(30, 0);
        }
        pen.dispose();
        var png = new ByteArrayOutputStream();
        ImageIO.write(image, "png", png);
        return png.toByteArray();
    }
}
