import java.util.HashMap;
import java.util.Map;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.apache.kafka.common.errors.InvalidRequestException;
import org.apache.kafka.common.errors.PolicyViolationException;
import org.apache.kafka.server.policy.AlterConfigPolicy;
import org.apache.kafka.server.policy.CreateTopicPolicy;

/**
 * A topic's name chooses its rules, so that one broker stands for many clusters. For example, "days90-parts2.dead" may
 * keep records for 90 days, in 2 partitions. With "explicit", a capped retention must be given. With "terse", a refusal
 * gives no reason. All topics with "quota120" share 120 compacted partitions.
 */
public class CapsByName implements CreateTopicPolicy, AlterConfigPolicy {
    private static final long HOUR_MS = 3_600_000;
    private static final long MIB = 1 << 20;

    /** By topic. A policy cannot tell a validation from a creation, so both count. */
    private final Map<String, Integer> compacted = new HashMap<>();

    @Override
    public void validate(CreateTopicPolicy.RequestMetadata request) {
        long most = numberAfter("parts", request.topic());
        if (most > 0 && request.numPartitions() > most) refuse(request.topic(), "at most " + most + " partitions");
        check(request.topic(), request.configs());
        long quota = numberAfter("quota", request.topic());
        if (quota == 0 || !"compact".equals(request.configs().get("cleanup.policy"))) return;
        compacted.remove(request.topic());
        if (compacted.values().stream().reduce(request.numPartitions(), Integer::sum) > quota)
            throw new InvalidRequestException("too many compacted partitions");
        compacted.put(request.topic(), request.numPartitions());
    }

    @Override
    public void validate(AlterConfigPolicy.RequestMetadata request) {
        check(request.resource().name(), request.configs());
    }

    private static void check(String topic, Map<String, String> configs) {
        cap(topic, configs, "retention.ms", (24 * numberAfter("days", topic) + numberAfter("hours", topic)) * HOUR_MS);
        cap(topic, configs, "retention.bytes", numberAfter("size", topic) * MIB);
        String segment = configs.get("segment.bytes");
        if (segment != null && Long.parseLong(segment) < numberAfter("segment", topic) * MIB)
            refuse(topic, "segments are too small");
        if (topic.contains("uncompacted") && "compact".equals(configs.get("cleanup.policy")))
            refuse(topic, "compaction is not offered");
    }

    private static void cap(String topic, Map<String, String> configs, String name, long most) {
        String value = configs.get(name);
        if (most == 0 || (value == null && !topic.contains("explicit"))) return;
        if (value == null || Long.parseLong(value) < 0 || Long.parseLong(value) > most)
            refuse(topic, name + " of " + topic + " cannot be " + value);
    }

    private static long numberAfter(String word, String topic) {
        Matcher found = Pattern.compile(word + "(\\d+)").matcher(topic);
        return found.find() ? Long.parseLong(found.group(1)) : 0;
    }

    private static void refuse(String topic, String reason) {
        throw new PolicyViolationException(topic.contains("terse") ? "ask the platform team" : reason);
    }

    @Override
    public void configure(Map<String, ?> configs) {}

    @Override
    public void close() {}
}
