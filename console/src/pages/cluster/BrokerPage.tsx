import { bytes, count, duration, UNKNOWN } from "../../lib/format";
import { type Broker, useBrokers } from "../../model/cluster";
import { BROKER } from "../../model/configs";
import { useHistory } from "../../model/traffic";
import { Page, Stat, Stats, Tabs } from "../../ui/layout";
import { Empty, Loaded, Notice } from "../../ui/status";
import { Settings } from "../Settings";
import { BrokerState, Disks } from "./Brokers";
import { DrainButton, DrainProgress } from "./Drain";
import { LoadCharts } from "./LoadCharts";

function Details({ broker: { id, state, notReady, disks }, tab }: { broker: Broker; tab: string }) {
  const load = useHistory().data?.at(-1)?.brokers?.get(id);
  return (
    <>
      {state !== "up" && (
        <Notice tone="bad" title="The cluster cannot reach this broker.">
          Check its process and network. It catches up automatically when it returns. If it is lost,
          see <code>flotilla node remove --help</code>.
        </Notice>
      )}
      {notReady && (
        <Notice tone="warn" title="This broker is not ready.">
          {notReady}
        </Notice>
      )}
      {state === "up" && (
        <Stats>
          <Stat label="Uptime" value={duration(load?.uptime)} />
          <Stat label="CPU" value={load ? `${load.cores.toFixed(2)} cores` : UNKNOWN} />
          <Stat label="Memory" value={bytes(load?.memory)} />
          <Stat label="Connections" value={count(load?.connections)} />
        </Stats>
      )}
      <Tabs
        base={["brokers", String(id)]}
        current={tab}
        tabs={[
          ["load", "Load"],
          ["settings", "Settings"],
        ]}
      />
      {tab === "settings" ? (
        <Settings type={BROKER} name={String(id)} />
      ) : (
        <>
          <LoadCharts broker={id} />
          <Disks disks={disks} />
        </>
      )}
    </>
  );
}

export function BrokerPage({ name, tab = "load" }: { name: string; tab?: string }) {
  const brokers = useBrokers();
  const broker = brokers.data?.find(({ id }) => String(id) === name);
  return (
    <Page
      title={`Broker ${name}`}
      parent="Brokers"
      actions={broker && <DrainButton broker={broker} />}
      badges={
        broker && (
          <>
            <BrokerState broker={broker} />
            <span class="muted">{broker.address}</span>
          </>
        )
      }
    >
      {broker?.drain && <DrainProgress id={broker.id} drain={broker.drain} />}
      <Loaded query={brokers}>
        {() =>
          broker ? (
            <Details broker={broker} tab={tab} />
          ) : (
            <Empty icon="brokers" title="This broker is not in the cluster" />
          )
        }
      </Loaded>
    </Page>
  );
}
