import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.Random;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/**
 * Arguments: BROKERS SEED STEPS FOLDER. Producers with every codec write at random to the topics "plain-SEED" and
 * "compacted-SEED", in transactions that overlap, commit and abort. Then FOLDER gets a file for each topic, with a line
 * for each record that Kafka's consumer reads there.
 */
public final class RandomLog {
  private static final List<String> CODECS = List.of("none", "gzip", "snappy", "lz4", "zstd");
  private static final int PARTITIONS = 2;
  private static final Map<String, String> COMPACTED =
      Map.of("cleanup.policy", "compact", "segment.ms", "100", "min.cleanable.dirty.ratio", "0", "delete.retention.ms", "0");

  private static final Properties common = new Properties();
  private static Random random;

  public static void main(String[] args) throws Exception {
    common.put("bootstrap.servers", args[0]);
    random = new Random(Long.parseLong(args[1]));
    String plain = "plain-" + args[1];
    String compacted = "compacted-" + args[1];
    var admin = Admin.create(common);
    var topics = List.of(new NewTopic(plain, PARTITIONS, (short) 1), new NewTopic(compacted, PARTITIONS, (short) 1).configs(COMPACTED));
    admin.createTopics(topics).all().get();

    write(List.of(plain, compacted), Integer.parseInt(args[2]));
    // The cleaner needs several passes to empty a transaction's marker, and each pass needs a new segment.
    var ticker = producer("none", null);
    for (int pass = 0; pass < 12; pass++) {
      for (int partition = 0; partition < PARTITIONS; partition++) ticker.send(new ProducerRecord<>(compacted, partition, bytes(1), bytes(1)));
      ticker.flush();
      Thread.sleep(200);
    }
    var stop = new AlterConfigOp(new ConfigEntry("cleanup.policy", "delete"), AlterConfigOp.OpType.SET);
    admin.incrementalAlterConfigs(Map.of(new ConfigResource(ConfigResource.Type.TOPIC, compacted), List.of(stop))).all().get();
    for (String topic : List.of(plain, compacted)) {
      // A pass of the cleaner may still be under way.
      List<String> before = null;
      List<String> lines = read(topic);
      while (!lines.equals(before)) {
        Thread.sleep(500);
        before = lines;
        lines = read(topic);
      }
      Files.write(Path.of(args[3], topic), lines);
    }
    Runtime.getRuntime().halt(0);
  }

  private static void write(List<String> topics, int steps) {
    var plain = CODECS.stream().map(codec -> producer(codec, null)).toList();
    var transactional = CODECS.stream().map(codec -> producer(codec, topics.get(0) + codec)).toList();
    transactional.forEach(KafkaProducer::initTransactions);
    var open = new ArrayList<KafkaProducer<byte[], byte[]>>();
    for (int step = 0; step < steps || !open.isEmpty(); step++) {
      boolean isPlain = random.nextInt(5) == 0;
      var producer = (isPlain ? plain : transactional).get(random.nextInt(CODECS.size()));
      if (open.contains(producer) && (step >= steps || random.nextInt(3) == 0)) {
        if (random.nextBoolean()) producer.abortTransaction();
        else producer.commitTransaction();
        open.remove(producer);
      } else if (step < steps) {
        if (!isPlain && !open.contains(producer)) {
          producer.beginTransaction();
          open.add(producer);
        }
        for (int left = 1 + random.nextInt(12); left > 0; left--) producer.send(record(topics.get(random.nextInt(topics.size()))));
        producer.flush();
      }
    }
  }

  private static ProducerRecord<byte[], byte[]> record(String topic) {
    byte[] key = topic.startsWith("plain") && random.nextInt(4) == 0 ? null : ("k" + random.nextInt(60)).getBytes(StandardCharsets.UTF_8);
    byte[] value = random.nextInt(10) == 0 ? null : bytes(random.nextInt(50) == 0 ? 70_000 : random.nextInt(200));
    long timestamp = System.currentTimeMillis() - random.nextInt(50);
    var record = new ProducerRecord<>(topic, random.nextInt(PARTITIONS), timestamp, key, value);
    for (int left = random.nextInt(4); left > 0; left--) {
      String name = List.of("task-id", "\u00e9", "", "__proto__").get(random.nextInt(4));
      record.headers().add(name, random.nextInt(5) == 0 ? null : bytes(random.nextInt(8)));
    }
    return record;
  }

  /** Few different bytes, so that the codecs find something to compress. */
  private static byte[] bytes(int count) {
    var bytes = new byte[count];
    for (int i = 0; i < count; i++) bytes[i] = (byte) (random.nextInt(4) * 85);
    return bytes;
  }

  private static List<String> read(String topic) {
    var properties = (Properties) common.clone();
    properties.put("isolation.level", "read_committed");
    properties.put("fetch.max.wait.ms", "20");
    var lines = new ArrayList<String>();
    try (var consumer = new KafkaConsumer<>(properties, new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
      for (int number = 0; number < PARTITIONS; number++) {
        var partition = new TopicPartition(topic, number);
        consumer.assign(List.of(partition));
        consumer.seekToBeginning(List.of(partition));
        long end = consumer.endOffsets(List.of(partition)).get(partition);
        while (consumer.position(partition) < end) {
          for (var record : consumer.poll(Duration.ofMillis(50))) {
            var line = new StringBuilder(number + " " + record.offset() + " " + record.timestamp());
            line.append(" " + hex(record.key()) + " " + hex(record.value()));
            for (var header : record.headers()) line.append(" " + header.key() + "=" + hex(header.value()));
            lines.add(line.toString());
          }
        }
      }
    }
    return lines;
  }

  private static String hex(byte[] bytes) {
    return bytes == null ? "null" : HexFormat.of().formatHex(bytes);
  }

  private static KafkaProducer<byte[], byte[]> producer(String codec, String transactionalId) {
    var properties = (Properties) common.clone();
    properties.put("compression.type", codec);
    properties.put("linger.ms", "1000");
    properties.put("retry.backoff.ms", "10");
    if (transactionalId != null) properties.put("transactional.id", transactionalId);
    return new KafkaProducer<>(properties, new ByteArraySerializer(), new ByteArraySerializer());
  }
}
