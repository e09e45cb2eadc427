package flotilla;

import java.util.Map;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.clients.consumer.Consumer;
import org.apache.kafka.clients.producer.Producer;
import org.apache.kafka.common.Metric;
import org.apache.kafka.common.MetricName;
import org.apache.kafka.common.metrics.KafkaMetric;
import org.apache.kafka.common.metrics.Measurable;
import org.apache.kafka.common.metrics.MetricConfig;
import org.apache.kafka.common.quota.ClientQuotaFilter;
import org.apache.kafka.common.requests.DescribeClientQuotasRequest;
import org.apache.kafka.common.requests.DescribeClientQuotasResponse;
import org.apache.kafka.common.utils.Time;
import org.apache.kafka.server.quota.QuotaType;

/** Replaces the quota managers and the metrics that the tests of quota enforcement read in Kafka's server. */
public final class Quotas {
    public static void awaitEqual() throws InterruptedException {
        var request = new DescribeClientQuotasRequest.Builder(ClientQuotaFilter.all());
        Cluster.awaitEqual("quotas", broker -> broker.<DescribeClientQuotasResponse>send(request).data().entries());
    }

    /** The longest throttle time that the client has received. Like the server's metric, it is NaN instead of 0. */
    public static KafkaMetric throttleTime(QuotaType type, Producer<?, ?> producer, Consumer<?, ?> consumer) {
        Metric longest = type == QuotaType.PRODUCE
            ? find(producer.metrics(), "produce-throttle-time-max")
            : find(consumer.metrics(), "fetch-throttle-time-max");
        Measurable value = (config, now) -> {
            LockSupport.parkNanos(100_000); // the test's busy loop would slow the client down to below its quota
            return longest.metricValue() instanceof Double ms && ms > 0 ? ms : Double.NaN;
        };
        return new KafkaMetric(new Object(), longest.metricName(), value, new MetricConfig(), Time.SYSTEM);
    }

    private static Metric find(Map<MetricName, ? extends Metric> metrics, String name) {
        return metrics.values().stream().filter(metric -> metric.metricName().name().equals(name)).findFirst().get();
    }
}
