// Requests to one broker, which may run a release up to 0.5.0 during an upgrade. Such a broker
// lists no private APIs, and gets the old form of each (net/api/legacy).

import { admin, adminUnchecked, type RequestOf } from "./admin";

const KEYS = { describe_broker: 10001, describe_tier: 10004, list_group_lags: 10005 };
/** A broker's release changes only when it restarts. */
const REMEMBER_MS = 10_000;
const SOFTWARE = { client_software_name: "flotilla-console", client_software_version: "1" };

const known = new Map<number, { keys: number[]; until: number }>();

async function hasApi(broker: number, api: keyof typeof KEYS): Promise<boolean> {
  let entry = known.get(broker);
  if (!entry || entry.until < Date.now()) {
    const response = await admin(
      "api_versions",
      { ...SOFTWARE, include_private_apis: true },
      broker,
    );
    entry = { keys: response.private_apis.map((a) => a.api_key), until: Date.now() + REMEMBER_MS };
    known.set(broker, entry);
  }
  return entry.keys.includes(KEYS[api]);
}

/** Empty if the broker is ready. */
export async function loadNotReadyReason(broker: number): Promise<string> {
  if (await hasApi(broker, "describe_broker")) {
    return (await admin("describe_broker", {}, broker)).not_ready_reason;
  }
  const topics = [{ topic_name: "/", partitions: [{ partition_index: 0 }] }];
  const response = await admin("describe_quorum", { topics }, broker);
  return response.topics[0]?.partitions[0]?.error_message ?? "";
}

export async function loadTierWarnings(broker: number): Promise<string[] | undefined> {
  if (await hasApi(broker, "describe_tier")) {
    return (await adminUnchecked("describe_tier", {}, broker)).broker_warnings;
  }
  const request = { topics: [], describe_tier: true };
  return (await adminUnchecked("describe_log_dirs", request, broker)).tier?.broker_warnings;
}

/** Null if the broker's release cannot rank its groups. */
export async function loadGroupLags(broker: number, query: RequestOf<"list_group_lags">) {
  if (await hasApi(broker, "list_group_lags")) return admin("list_group_lags", query, broker);
  // A release that ignores `lag_query` would list all its groups without the filter.
  return (await admin("list_groups", { lag_query: query, states_filter: ["none"] }, broker)).lags;
}
