import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.*;
import org.apache.kafka.common.serialization.*;

/**
 * Kafka's own client, for kafka-client.ts. Each line of the input is a request {id, method, argument}. Each line of the
 * output is an answer {id, result} or {id, error}. Requests with the same method run one after another.
 */
public final class KafkaClient {
  private static final ObjectMapper JSON = new ObjectMapper();
  private static final int PATIENCE_MS = 120_000;
  private static final Map<String, KafkaProducer<String, String>> producers = new ConcurrentHashMap<>();
  /** What a `read` that failed had read already. */
  private static final List<Object> unreported = new ArrayList<>();
  private static String brokers;
  private static Admin admin;
  private static KafkaConsumer<String, String> consumer;

  public static void main(String[] args) throws Exception {
    brokers = args[0];
    admin = Admin.create(settings(Map.of()));
    var reading = settings(Map.of("isolation.level", "read_committed", "auto.offset.reset", "earliest"));
    consumer = new KafkaConsumer<>(reading, new StringDeserializer(), new StringDeserializer());
    var threads = new HashMap<String, ExecutorService>();
    var input = new BufferedReader(new InputStreamReader(System.in));
    for (String line; (line = input.readLine()) != null; ) {
      JsonNode request = JSON.readTree(line);
      threads
          .computeIfAbsent(request.get("method").asText(), method -> Executors.newSingleThreadExecutor())
          .execute(() -> System.out.println(JSON.valueToTree(answer(request)).toString()));
    }
    Runtime.getRuntime().halt(0);
  }

  private static Map<String, Object> answer(JsonNode request) {
    JsonNode argument = request.get("argument");
    try {
      Object result = switch (request.get("method").asText()) {
        case "createTopics" -> createTopics(argument);
        case "send" -> send(producer(""), argument);
        case "transact" -> transact(argument);
        case "read" -> read(argument);
        case "moveLeaders" -> moveLeaders();
        case "leaderOf" -> partitions().get(new TopicPartition(argument.asText(), 0)).leader().id();
        case "underReplicated" -> partitions().values().stream().filter(each -> each.isr().size() < 3).count();
        case "lag" -> lag(argument);
        default -> throw new IllegalArgumentException(request.toString());
      };
      return Map.of("id", request.get("id"), "result", result);
    } catch (Exception error) {
      return Map.of("id", request.get("id"), "error", error.toString());
    }
  }

  private static boolean createTopics(JsonNode partitionsByTopic) throws Exception {
    var topics = new ArrayList<NewTopic>();
    var marked = Map.of("retention.ms", "-1", "retention.bytes", "-1", "delete.retention.ms", "604800868");
    for (var each : partitionsByTopic.properties())
      topics.add(new NewTopic(each.getKey(), each.getValue().asInt(), (short) 3).configs(marked));
    admin.createTopics(topics).all().get();
    return true;
  }

  private static boolean send(KafkaProducer<String, String> producer, JsonNode records) throws Exception {
    var sent = new ArrayList<Future<RecordMetadata>>();
    for (JsonNode each : records) {
      var record = new ProducerRecord<String, String>(
          each.get("topic").asText(), each.get("partition").asInt(), each.path("key").textValue(), each.get("value").asText());
      for (var header : each.get("headers").properties()) record.headers().add(header.getKey(), header.getValue().asText().getBytes());
      sent.add(producer.send(record));
    }
    for (var acknowledgement : sent) acknowledgement.get();
    return true;
  }

  /** Each transaction has a producer of its own. The one that begins first ends last. */
  private static boolean transact(JsonNode transactions) throws Exception {
    try {
      for (int i = 0; i < transactions.size(); i++) {
        producer("shop-" + i).beginTransaction();
        send(producer("shop-" + i), transactions.get(i).get("records"));
      }
      for (int i = transactions.size() - 1; i >= 0; i--) {
        if (transactions.get(i).get("commit").asBoolean()) producer("shop-" + i).commitTransaction();
        else producer("shop-" + i).abortTransaction();
      }
      return true;
    } catch (Exception error) {
      // A new producer with the same id ends the transaction that the old one left open.
      for (int i = 0; i < transactions.size(); i++)
        Optional.ofNullable(producers.remove("shop-" + i)).ifPresent(producer -> producer.close(Duration.ZERO));
      throw error;
    }
  }

  /** Returns the records that came since the last call. */
  private static List<Object> read(JsonNode topics) {
    var all = new ArrayList<TopicPartition>();
    for (JsonNode topic : topics)
      for (var info : consumer.partitionsFor(topic.asText())) all.add(new TopicPartition(info.topic(), info.partition()));
    if (all.isEmpty()) return List.of();
    consumer.assign(all);
    var ends = consumer.endOffsets(all);
    while (all.stream().anyMatch(partition -> consumer.position(partition) < ends.get(partition))) {
      for (var record : consumer.poll(Duration.ofMillis(200))) {
        var headers = new HashMap<String, String>();
        for (var header : record.headers()) headers.put(header.key(), new String(header.value()));
        unreported.add(Map.of("topic", record.topic(), "partition", record.partition(), "value", record.value(), "headers", headers));
      }
    }
    var found = List.copyOf(unreported);
    unreported.clear();
    return found;
  }

  /** Makes the next replica of each partition its leader. */
  private static boolean moveLeaders() throws Exception {
    var orders = new HashMap<TopicPartition, Optional<NewPartitionReassignment>>();
    partitions().forEach((partition, info) -> {
      var replicas = new ArrayList<>(info.replicas().stream().map(Node::id).toList());
      Collections.rotate(replicas, -replicas.indexOf(info.leader().id()) - 1);
      orders.put(partition, Optional.of(new NewPartitionReassignment(replicas)));
    });
    admin.alterPartitionReassignments(orders).all().get();
    admin.electLeaders(ElectionType.PREFERRED, orders.keySet()).partitions().get();
    return true;
  }

  /** How many offsets of the topics the group has not committed. */
  private static long lag(JsonNode argument) throws Exception {
    var committed = admin.listConsumerGroupOffsets(argument.get("group").asText()).partitionsToOffsetAndMetadata().get();
    var wanted = new HashMap<TopicPartition, OffsetSpec>();
    for (var partition : partitions().keySet())
      for (JsonNode topic : argument.get("topics"))
        if (partition.topic().equals(topic.asText())) wanted.put(partition, OffsetSpec.latest());
    long lag = 0;
    for (var end : admin.listOffsets(wanted).all().get().entrySet())
      lag += end.getValue().offset() - (committed.get(end.getKey()) == null ? 0 : committed.get(end.getKey()).offset());
    return lag;
  }

  private static Map<TopicPartition, TopicPartitionInfo> partitions() throws Exception {
    var names = admin.listTopics(new ListTopicsOptions().listInternal(true)).names().get();
    var all = new HashMap<TopicPartition, TopicPartitionInfo>();
    for (var topic : admin.describeTopics(names).allTopicNames().get().values())
      for (var info : topic.partitions()) all.put(new TopicPartition(topic.name(), info.partition()), info);
    return all;
  }

  private static KafkaProducer<String, String> producer(String transactionalId) {
    return producers.computeIfAbsent(transactionalId, id -> {
      var settings = settings(Map.of("max.block.ms", PATIENCE_MS, "delivery.timeout.ms", PATIENCE_MS));
      if (!id.isEmpty()) settings.put("transactional.id", id);
      var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
      if (!id.isEmpty()) producer.initTransactions();
      return producer;
    });
  }

  private static Map<String, Object> settings(Map<String, Object> more) {
    var settings = new HashMap<String, Object>(more);
    settings.putAll(Map.of("bootstrap.servers", brokers, "request.timeout.ms", 5_000, "enable.metrics.push", false));
    return settings;
  }
}
