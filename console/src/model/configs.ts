// The configuration of topics, brokers and groups.

import { admin, check, type ResponseOf } from "../api/admin";
import { on, onCluster } from "../api/permissions";

/** Kafka's resource types. The broker with an empty name holds the defaults of all brokers. */
export const TOPIC = 2;
export const BROKER = 4;
export const GROUP = 32;

const SET = 0;
const DELETE = 1;

export type Config = ResponseOf<"describe_configs">["results"][number]["configs"][number];

export interface Resource {
  type: number;
  name: string;
}

const SOURCES: Record<number, string> = {
  1: "Topic",
  2: "Broker",
  3: "Cluster",
  4: "File",
  8: "Group",
};
const OWN_SOURCE: Record<number, number> = { [TOPIC]: 1, [BROKER]: 2, [GROUP]: 8 };

export const sourceName = (config: Config) => SOURCES[config.config_source] ?? "Default";
const ownSource = ({ type }: Resource) => OWN_SOURCE[type];
export const isOverride = (resource: Resource, config: Config) =>
  config.config_source === ownSource(resource);

export const needToAlter = ({ type, name }: Resource) =>
  type === BROKER
    ? onCluster("AlterConfigs")
    : on(type === TOPIC ? "topic" : "group", name, "AlterConfigs");

const ownerOf = ({ type, name }: Resource) => (type === BROKER && name ? Number(name) : undefined);

export async function loadConfigs(resource: Resource): Promise<Config[]> {
  const resources = [
    { resource_type: resource.type, resource_name: resource.name, configuration_keys: null },
  ];
  const { results } = await admin(
    "describe_configs",
    { resources, include_synonyms: true, include_documentation: true },
    ownerOf(resource),
  );
  return check(results[0]).configs;
}

/** The values of `keys`, in the same order. */
export async function configValues(type: number, name: string, keys: string[], broker?: number) {
  const { results } = await admin(
    "describe_configs",
    { resources: [{ resource_type: type, resource_name: name, configuration_keys: keys }] },
    broker,
  );
  return keys.map((key) => results[0]?.configs.find((config) => config.name === key)?.value);
}

/** A null value removes the override. */
export const configChange = (name: string, value: string | null) => ({
  name,
  value,
  config_operation: value === null ? DELETE : SET,
});

export async function setConfig(resource: Resource, name: string, value: string | null) {
  const configs = [configChange(name, value)];
  await admin(
    "incremental_alter_configs",
    { resources: [{ resource_type: resource.type, resource_name: resource.name, configs }] },
    ownerOf(resource),
  );
}
