import { useMemo } from "preact/hooks";
import { isDenied } from "../../api/http";
import { byteRate, compact, duration } from "../../lib/format";
import { type Load, useHistory } from "../../model/traffic";
import { Chart } from "../../ui/Chart";
import { Notice } from "../../ui/status";

const field = (name: keyof Load) => (point: Partial<Load>) => point[name];

const BYTES = { Produced: field("bytesIn"), Consumed: field("bytesOut") };
const RECORDS = { Produced: field("recordsIn"), Consumed: field("recordsOut") };
const PRODUCE = { p99: field("produceP99"), p50: field("produceP50") };
const FSYNC = { p99: field("fsyncP99"), p50: field("fsyncP50") };

/** The cluster's throughput and latency, or those of one broker in more detail. */
export function LoadCharts({ broker }: { broker?: number }) {
  const { data, error } = useHistory();
  const points = useMemo(
    () =>
      (data ?? []).map(({ time, cluster, brokers }) => ({
        time,
        ...(broker === undefined ? cluster : brokers?.get(broker)),
      })),
    [data, broker],
  );
  if (isDenied(error))
    return (
      <Notice tone="info">
        Throughput, latency and disks need the Describe permission on the cluster.
      </Notice>
    );
  if (error && !data)
    return (
      <Notice tone="warn" title="Statistics are not available.">
        {error.message}
      </Notice>
    );
  return (
    <>
      <div class="columns">
        <Chart title="Throughput" points={points} series={BYTES} format={byteRate} binary />
        <Chart title="Produce latency" points={points} series={PRODUCE} format={duration} />
      </div>
      {broker !== undefined && (
        <div class="columns">
          <Chart title="Records per second" points={points} series={RECORDS} format={compact} />
          <Chart title="Fsync latency" points={points} series={FSYNC} format={duration} />
        </div>
      )}
    </>
  );
}
