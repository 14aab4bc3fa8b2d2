import java.io.FileOutputStream;
import java.io.IOException;
import java.io.PrintStream;
import java.util.Map;
import java.util.TreeSet;
import org.apache.kafka.common.errors.PolicyViolationException;
import org.apache.kafka.server.policy.CreateTopicPolicy;

/**
 * In this company, each topic whose name begins with "strict" must have a time limit, and "capped" ones small records.
 * "managed" ones take only a few settings, as on MSK Serverless. "lonely" ones have one replica.
 */
public class NoEndlessTopics implements CreateTopicPolicy {
    private final PrintStream requests;

    public NoEndlessTopics() throws IOException {
        requests = new PrintStream(new FileOutputStream(System.getProperty("policy.requests"), true), true);
    }

    @Override
    public void validate(RequestMetadata topic) {
        boolean isEndless = "-1".equals(topic.configs().get("retention.ms"));
        if (topic.topic().startsWith("strict") && isEndless) throw new PolicyViolationException("no time limit");
        int recordBytes = Integer.parseInt(topic.configs().getOrDefault("max.message.bytes", "0"));
        boolean isLarge = recordBytes > 2_010_000;
        if (topic.topic().startsWith("capped") && isLarge) throw new PolicyViolationException("records too large");

        if (topic.topic().startsWith("lonely") && topic.replicationFactor() > 1)
            throw new PolicyViolationException("too many replicas");

        requests.println(topic.topic());
        if (topic.topic().startsWith("banned")) throw new PolicyViolationException("not this name");
        if (!topic.topic().startsWith("managed")) return;
        for (String name : new TreeSet<>(topic.configs().keySet()))
            if (!name.matches("cleanup.policy|retention.*|max.message.bytes|message.timestamp.type"))
                throw new PolicyViolationException(topic.topic() + " may not set " + name);
        boolean isExplicit = topic.configs().containsKey("cleanup.policy") && topic.configs().containsKey("retention.ms");
        if (topic.topic().contains("explicit") && !isExplicit) throw new PolicyViolationException("say what is kept");
    }

    @Override
    public void configure(Map<String, ?> configs) {}

    @Override
    public void close() {}
}
