/**
 * The configuration with which a node is about to start: for `vouch run`, `startNode` and `vouch doctor`. Its rules
 * come on top of `node-config.ts`, which `vouch dev` and `vouch recover` use too.
 */
import { formatAddress, isLoopback } from "../util/address.ts";
import { type Loaded, secretSource } from "./load.ts";
import { type ConfigDraft, draftNodeConfig } from "./node-config.ts";
import type { nodeOptions } from "./option-table.ts";
import type { DerivedConfig } from "./relations.ts";

export function draftStartConfig(loaded: Loaded<typeof nodeOptions>): ConfigDraft {
  const { values, given } = loaded;
  const usesKafka = values.kafkaBrokers.length > 0;
  const isCoordinatorImplied = usesKafka && !given.has("coordinator") && values.zookeeper === "";
  const coordinator = isCoordinatorImplied ? "kafka" : values.coordinator;
  const { config, violations } = draftNodeConfig({ ...loaded, values: { ...values, coordinator } });
  return {
    config: { ...config, isCoordinatorImplied, isUnnamed: usesKafka && !given.has("kafkaGroupId") },
    violations: [...violations, ...openPortViolations(config)],
  };
}

/**
 * The message does not advise `--insecure`, because that also opens the peer port. On a node with a cell secret, the
 * flag only serves to introduce that secret, and lifts nothing here.
 */
function openPortViolations(config: DerivedConfig): string[] {
  const { httpListen, insecure } = config;
  if (httpListen === null || isLoopback(httpListen.host) || secretSource(config, "adminTokenFile") !== "") return [];
  if (insecure && secretSource(config, "cellSecretFile") === "") return [];
  return [
    `other machines could read task ids and errors at --http-listen ${formatAddress(httpListen)}: expected ` +
      '--admin-token-file or VOUCH_ADMIN_TOKEN, got neither. Make a token with "openssl rand -hex 32", and give it ' +
      "to all nodes, commands and clients. Probes and metrics need none",
  ];
}
