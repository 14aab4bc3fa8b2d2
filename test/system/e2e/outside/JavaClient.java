import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.FeatureUpdate;
import org.apache.kafka.clients.admin.UpdateFeaturesOptions;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.header.Header;
import org.apache.kafka.common.quota.ClientQuotaAlteration;
import org.apache.kafka.common.quota.ClientQuotaEntity;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;

/**
 * Kafka's own client. The first argument has the brokers. After it come these steps, which run one after another:
 *
 *   records TOPIC CODEC COUNT PREFIX         writes COUNT tasks; with a TOPIC like "name:3" only into that partition
 *   transactions TOPIC CODEC ROUNDS PREFIX   writes committed and aborted transactions; ids of aborted tasks begin with
 *                                            "aborted-"
 *   open TOPIC PREFIX                        begins a transaction that is never ended
 *   keyed TOPIC COUNT KEYS PREFIX            writes COUNT tasks under KEYS different keys
 *   read TOPIC                               prints "partition offset id" of each committed record
 *   quota CLIENT BYTES                       limits what this client id may fetch per second
 *   member TOPIC GROUP                       stays in a group with group.protocol=consumer; prints "assigned" when it is
 */
public final class JavaClient {
  private static String brokers;

  public static void main(String[] args) throws Exception {
    brokers = args[0];
    int at = 1;
    while (at < args.length) {
      switch (args[at]) {
        case "records" -> records(args[at + 1], args[at + 2], Integer.parseInt(args[at + 3]), args[at + 4]);
        case "transactions" -> transactions(args[at + 1], args[at + 2], Integer.parseInt(args[at + 3]), args[at + 4]);
        case "open" -> open(args[at + 1], args[at + 2]);
        case "keyed" -> keyed(args[at + 1], Integer.parseInt(args[at + 2]), Integer.parseInt(args[at + 3]), args[at + 4]);
        case "read" -> read(args[at + 1]);
        case "quota" -> quota(args[at + 1], Double.parseDouble(args[at + 2]));
        case "member" -> member(args[at + 1], args[at + 2]);
        default -> throw new IllegalArgumentException(args[at]);
      }
      at += switch (args[at]) {
        case "read" -> 2;
        case "open", "quota", "member" -> 3;
        default -> 5;
      };
    }
    System.out.flush();
    Runtime.getRuntime().halt(0); // closing would end the open transaction
  }

  private static void records(String topic, String codec, int count, String prefix) {
    try (var producer = producer(codec, null)) {
      String[] place = topic.split(":");
      int partitions = producer.partitionsFor(place[0]).size();
      for (int i = 0; i < count; i++) {
        int partition = place.length > 1 ? Integer.parseInt(place[1]) : i % partitions;
        producer.send(task(place[0], partition, null, prefix + i, i % 50 == 0 ? 100_000 : 40));
      }
    }
  }

  private static void transactions(String topic, String codec, int rounds, String prefix) {
    try (var first = producer(codec, prefix + "first");
        var second = producer(codec, prefix + "second");
        var plain = producer(codec, null)) {
      first.initTransactions();
      second.initTransactions();
      int partitions = first.partitionsFor(topic).size();
      for (int round = 0; round < rounds; round++) {
        boolean abortFirst = round % 2 == 0;
        first.beginTransaction();
        second.beginTransaction();
        for (int i = 0; i < 4; i++) {
          String name = prefix + round + "-" + i;
          first.send(task(topic, i % partitions, null, (abortFirst ? "aborted-" : "") + name + "-first", 40));
          second.send(task(topic, i % partitions, null, (abortFirst ? "" : "aborted-") + name + "-second", 40));
        }
        first.flush();
        second.flush();
        plain.send(task(topic, round % partitions, null, prefix + round + "-plain", 40));
        plain.flush();
        end(first, abortFirst);
        end(second, !abortFirst);
      }
    }
  }

  private static void end(KafkaProducer<byte[], byte[]> producer, boolean abort) {
    if (abort) producer.abortTransaction();
    else producer.commitTransaction();
  }

  private static void open(String topic, String prefix) {
    var producer = producer("none", prefix + "open");
    producer.initTransactions();
    producer.beginTransaction();
    int partitions = producer.partitionsFor(topic).size();
    for (int partition = 0; partition < partitions; partition++) {
      producer.send(task(topic, partition, null, "aborted-" + prefix + partition, 40));
    }
    producer.flush();
  }

  private static void keyed(String topic, int count, int keys, String prefix) {
    try (var producer = producer("lz4", null)) {
      int partitions = producer.partitionsFor(topic).size();
      for (int i = 0; i < count; i++) {
        int key = (int) ((i * 2_654_435_761L >>> 7) % keys);
        producer.send(task(topic, key % partitions, "key-" + key, prefix + i, 40));
      }
    }
  }

  private static void read(String topic) {
    var properties = new Properties();
    properties.put("bootstrap.servers", brokers);
    properties.put("isolation.level", "read_committed");
    properties.put("key.deserializer", "org.apache.kafka.common.serialization.ByteArrayDeserializer");
    properties.put("value.deserializer", "org.apache.kafka.common.serialization.ByteArrayDeserializer");
    try (var consumer = new KafkaConsumer<byte[], byte[]>(properties)) {
      List<TopicPartition> all = new ArrayList<>();
      consumer.partitionsFor(topic).forEach(info -> all.add(new TopicPartition(topic, info.partition())));
      consumer.assign(all);
      consumer.seekToBeginning(all);
      Map<TopicPartition, Long> ends = consumer.endOffsets(all);
      while (!all.stream().allMatch(partition -> consumer.position(partition) >= ends.get(partition))) {
        for (ConsumerRecord<byte[], byte[]> record : consumer.poll(Duration.ofMillis(200))) {
          Header id = record.headers().lastHeader("task-id");
          String name = new String(id.value(), StandardCharsets.UTF_8);
          System.out.println(record.partition() + " " + record.offset() + " " + name);
        }
      }
    }
  }

  private static void quota(String clientId, double bytesPerSecond) throws Exception {
    var client = new ClientQuotaEntity(Map.of(ClientQuotaEntity.CLIENT_ID, clientId));
    var limit = new ClientQuotaAlteration.Op("consumer_byte_rate", bytesPerSecond);
    var admin = Admin.create(Map.of("bootstrap.servers", brokers));
    admin.alterClientQuotas(List.of(new ClientQuotaAlteration(client, List.of(limit)))).all().get();
  }

  private static void member(String topic, String group) throws Exception {
    // The brokers of the tests are not formatted with this feature.
    var protocol = Map.of("group.version", new FeatureUpdate((short) 1, FeatureUpdate.UpgradeType.UPGRADE));
    Admin.create(Map.of("bootstrap.servers", brokers)).updateFeatures(protocol, new UpdateFeaturesOptions()).all().get();
    Thread.sleep(500); // the broker hears of it after the controller
    Map<String, Object> properties =
        Map.of("bootstrap.servers", brokers, "group.id", group, "group.protocol", "consumer", "enable.auto.commit", "false");
    var consumer = new KafkaConsumer<>(properties, new ByteArrayDeserializer(), new ByteArrayDeserializer());
    consumer.subscribe(List.of(topic));
    while (consumer.assignment().isEmpty()) consumer.poll(Duration.ofMillis(100));
    System.out.println("assigned");
    while (true) consumer.poll(Duration.ofSeconds(1));
  }

  private static KafkaProducer<byte[], byte[]> producer(String codec, String transactionalId) {
    var properties = new Properties();
    properties.put("bootstrap.servers", brokers);
    properties.put("compression.type", codec);
    properties.put("linger.ms", "50");
    properties.put("key.serializer", "org.apache.kafka.common.serialization.ByteArraySerializer");
    properties.put("value.serializer", "org.apache.kafka.common.serialization.ByteArraySerializer");
    if (transactionalId != null) {
      properties.put("transactional.id", transactionalId);
      properties.put("transaction.timeout.ms", "2000");
    }
    return new KafkaProducer<>(properties);
  }

  private static ProducerRecord<byte[], byte[]> task(
      String topic, int partition, String key, String id, int payloadBytes) {
    var filler = new StringBuilder(payloadBytes + 16);
    for (int i = 0; filler.length() < payloadBytes; i++) filler.append((i * 2_654_435_761L) & 0xffff);
    byte[] value = ("{\"filler\":\"" + filler + "\"}").getBytes(StandardCharsets.UTF_8);
    byte[] keyBytes = key == null ? null : key.getBytes(StandardCharsets.UTF_8);
    var record = new ProducerRecord<>(topic, partition, keyBytes, value);
    record.headers().add("task-id", id.getBytes(StandardCharsets.UTF_8));
    return record;
  }
}
