// Runs several of Kafka's verifiable consumers in one JVM, each in its own thread, because a JVM
// for each consumer costs seconds of processor time. A line on stdin is `NAME ARGUMENT...` and starts a consumer. Each
// line that it prints is printed here as `NAME LINE`.
package org.apache.kafka.interop;

import java.io.BufferedReader;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.OutputStream;
import java.io.PrintStream;
import java.lang.reflect.Method;
import java.util.Arrays;
import java.util.concurrent.CountDownLatch;

public final class VerifiableConsumers {
  /** The output of one consumer. */
  private static final class Lines extends OutputStream {
    private final String name;
    private final PrintStream out;
    private final ByteArrayOutputStream line = new ByteArrayOutputStream();
    private final CountDownLatch begun = new CountDownLatch(1);

    Lines(String name, PrintStream out) {
      this.name = name;
      this.out = out;
    }

    @Override
    public synchronized void write(int b) throws IOException {
      if (b != '\n') {
        line.write(b);
        return;
      }
      byte[] bytes = (name + " " + line.toString("UTF-8") + "\n").getBytes("UTF-8");
      line.reset();
      out.write(bytes, 0, bytes.length);
      out.flush();
      begun.countDown();
    }
  }

  private static void run(Method main, String[] arguments) {
    try {
      main.invoke(null, (Object) arguments);
    } catch (Throwable e) {
      e.printStackTrace();
      Runtime.getRuntime().halt(1);
    }
  }

  public static void main(String[] ignored) throws Exception {
    // This class is on the boot class path, so it can access Kafka's classes only through reflection.
    ClassLoader loader = ClassLoader.getSystemClassLoader();
    Method main = loader.loadClass("org.apache.kafka.tools.VerifiableConsumer").getMethod("main", String[].class);
    PrintStream out = System.out;
    BufferedReader requests = new BufferedReader(new InputStreamReader(System.in));
    for (String line = requests.readLine(); line != null; line = requests.readLine()) {
      String[] words = line.split(" ");
      Lines lines = new Lines(words[0], out);
      System.setOut(new PrintStream(lines, true));
      new Thread(() -> run(main, Arrays.copyOfRange(words, 1, words.length)), words[0]).start();
      // A consumer keeps a reference to System.out. Once it has printed its first line, System.out can be replaced for
      // the next consumer.
      lines.begun.await();
    }
    Runtime.getRuntime().halt(0);
  }
}
