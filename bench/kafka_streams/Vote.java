import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.HashSet;
import java.util.List;
import java.util.Properties;
import java.util.Set;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.StreamsConfig;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.Produced;
import org.apache.kafka.streams.processor.api.Processor;
import org.apache.kafka.streams.processor.api.ProcessorContext;
import org.apache.kafka.streams.processor.api.Record;
import org.apache.kafka.streams.state.KeyValueStore;
import org.apache.kafka.streams.state.Stores;

/**
 * What the uptime worker is compared with: a target is down while the last result of two locations is.
 *
 * <p>Arguments: broker, application id, folder for the state, topic in, topic out, number of results. Prints a
 * line of JSON after the last result, and ends without waiting for the last commit.
 */
public final class Vote implements Processor<String, byte[], String, String> {
    private static final String STORE = "votes";
    private static final ObjectMapper JSON = new ObjectMapper();

    // There is one stream thread, so the processors of all partitions can share these.
    private static final Set<String> everDown = new HashSet<>();
    private static long expected, seen, beganAt, seenAtHalf, halfAt;

    private ProcessorContext<String, String> context;
    /** By target: its state, "U" or "D", and the last vote of each location, as in "Uzurich=1,geneva=0,". */
    private KeyValueStore<String, String> votes;

    public static void main(String[] arguments) {
        expected = Long.parseLong(arguments[5]);
        Properties settings = new Properties();
        settings.put(StreamsConfig.BOOTSTRAP_SERVERS_CONFIG, arguments[0]);
        settings.put(StreamsConfig.APPLICATION_ID_CONFIG, arguments[1]);
        settings.put(StreamsConfig.STATE_DIR_CONFIG, arguments[2]);
        settings.put(StreamsConfig.PROCESSING_GUARANTEE_CONFIG, StreamsConfig.EXACTLY_ONCE_V2);
        settings.put(StreamsConfig.NUM_STREAM_THREADS_CONFIG, 1);

        StreamsBuilder builder = new StreamsBuilder();
        builder.addStateStore(
            Stores.keyValueStoreBuilder(Stores.persistentKeyValueStore(STORE), Serdes.String(), Serdes.String())
                .withCachingEnabled());
        builder.stream(arguments[3], Consumed.with(Serdes.String(), Serdes.ByteArray()))
            .process(Vote::new, STORE)
            .to(arguments[4], Produced.with(Serdes.String(), Serdes.String()));
        KafkaStreams streams = new KafkaStreams(builder.build(), settings);
        streams.setUncaughtExceptionHandler(error -> {
            error.printStackTrace();
            Runtime.getRuntime().halt(1);
            return null;
        });
        streams.start();
    }

    @Override
    public void init(ProcessorContext<String, String> context) {
        this.context = context;
        votes = context.getStateStore(STORE);
    }

    @Override
    public void process(Record<String, byte[]> record) {
        if (beganAt == 0) {
            beganAt = System.nanoTime();
        }
        JsonNode event;
        try {
            event = JSON.readTree(record.value());
        } catch (IOException error) {
            throw new UncheckedIOException(error);
        }
        if (!event.has("location")) {
            return; // a declaration
        }
        String location = event.get("location").asText() + "=";
        for (JsonNode result : event.has("results") ? event.get("results") : List.of(event)) {
            boolean down = result.get("outcome").asText().equals("down");
            count(record, result.get("target").asText(), location, down ? '0' : '1');
            seen++;
        }
        if (halfAt == 0 && seen >= expected / 2) {
            halfAt = System.nanoTime();
            seenAtHalf = seen;
        }
        if (seen >= expected) {
            report();
        }
    }

    private void count(Record<String, byte[]> record, String target, String location, char vote) {
        String before = votes.get(target);
        int at = before == null ? -1 : before.indexOf(location);
        String after;
        if (at < 0) {
            after = (before == null ? "U" : before) + location + vote + ",";
        } else if (before.charAt(at += location.length()) != vote) {
            after = before.substring(0, at) + vote + before.substring(at + 1);
        } else {
            return;
        }
        char state = after.indexOf("=0") != after.lastIndexOf("=0") ? 'D' : 'U';
        if (state != after.charAt(0)) {
            after = state + after.substring(1);
            everDown.add(target);
            context.forward(record.withKey(target).withValue(after));
        }
        votes.put(target, after);
    }

    private static void report() {
        long now = System.nanoTime();
        System.out.println(JSON.createObjectNode()
            .put("per_second", Math.round((seen - seenAtHalf) * 1e9 / (now - halfAt)))
            .put("with_warm_up_per_second", Math.round(seen * 1e9 / (now - beganAt)))
            .put("targets_down", everDown.size()));
        Runtime.getRuntime().halt(0);
    }
}
