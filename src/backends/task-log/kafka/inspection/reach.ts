/**
 * Connects once to each broker that is configured or advertised, for `KafkaInspection`, and records why a broker could
 * not be reached. The brokers are tried in parallel, so a silent one does not delay the others.
 */
import type Broker from "kafkajs/src/broker";
import type { MetadataResponse } from "kafkajs/src/broker";
import { formatAddress } from "../../../../util/address.ts";
import { describeError } from "../../../../util/errors.ts";
import { answerWithin } from "../../../../util/waiting.ts";
import { createClient, type KafkaConnection } from "../client/client.ts";
import { connectTo } from "../client/kafkajs-hooks.ts";
import { isLoginFailure } from "../client/kafkajs-login.ts";
import { requestMetadata } from "../client/metadata-requests.ts";

export interface Reached {
  readonly address: string;
  readonly broker: Broker;
  readonly metadata: MetadataResponse;
}

/** "login": the broker has rejected the credentials. "tokens": there is no token to log in with. */
export type FailureStage = "connection" | "login" | "tokens";

export interface Unreached {
  readonly address: string;
  readonly cause: string;
  readonly obstacle: FailureStage;
}

export interface ReachOptions {
  /** Any topic name. A Metadata request without a topic would return all topics. */
  readonly topic: string;
  readonly timeoutMs: number;
}

export async function reachBrokers(
  connection: KafkaConnection,
  options: ReachOptions,
  stack: DisposableStack,
): Promise<readonly (Reached | Unreached)[]> {
  const found = new Map<string, Reached | Unreached | null>();
  // A login waits for its token, so a silent token service looks like a silent broker. To tell them apart, the
  // credentials are also requested on their own. This resolves to the error, or to "" if there is none.
  const credentials = answerWithin(Promise.resolve(connection.login?.attempt()), options.timeoutMs).then(
    () => "",
    describeError,
  );
  const unreached = async (address: string, thrown: unknown): Promise<Unreached> => {
    const cause = describeError(thrown);
    const credentialsError = await credentials;
    const isCauseComplete = credentialsError === "" || (cause !== credentialsError && cause.includes(credentialsError));
    const obstacle = credentialsError !== "" ? "tokens" : isLoginFailure(thrown) ? "login" : "connection";
    return {
      address,
      obstacle,
      cause: isCauseComplete ? cause : `${cause}; the source of tokens fails: ${credentialsError}`,
    };
  };
  const visit = async (address: string): Promise<void> => {
    if (found.has(address)) return;
    found.set(address, null);
    const result = await answerWithin(reach(connection, address, options.topic, stack), options.timeoutMs).catch(
      (thrown: unknown) => unreached(address, thrown),
    );
    found.set(address, result);
    if ("metadata" in result) await Promise.all(result.metadata.brokers.map(formatAddress).map(visit));
  };
  await Promise.all(connection.brokers.map(visit));
  return [...found.values()].filter((result) => result !== null);
}

/** Each address gets its own client, because a client that has worked once no longer blames the port or the login. */
async function reach(
  connection: KafkaConnection,
  address: string,
  topic: string,
  stack: DisposableStack,
): Promise<Reached> {
  const client = createClient(connection, () => undefined);
  stack.defer(() => client.closeSockets());
  const broker = await connectTo(client.kafka, address);
  return { address, broker, metadata: await requestMetadata(broker, [topic]) };
}
