import { expect, test } from "bun:test";
import type { PeerEndpoint } from "../../../src/node/peers/links/endpoint.ts";
import { Peers, type PeersOptions } from "../../../src/node/membership/peers.ts";
import { VouchError } from "../../../src/util/errors.ts";
import { partialFake } from "../../support/typed.ts";

/** The codes are Bun's. A real endpoint would have to leave loopback to get them. */
test.each([
  ["3f9c1a:7400", "ENOTFOUND", "its name does not resolve here: give it an --advertise-host that does"],
  ["3f9c1a:7400", "EAI_AGAIN", "its name does not resolve here"],
  ["[fd00::2]:7400", "ECONNREFUSED", "its --advertise-host does not lead to its --peer-listen"],
  ["10.0.0.2:7400", "ETIMEDOUT", "a firewall or a network policy drops the connection"],
  ["127.0.0.1:7400", "ECONNREFUSED", "it needs a --peer-listen that is not loopback"],
])("a dial to %s that fails with %s names the node, its address and the cause", async (address, code, cause) => {
  const logged = Promise.withResolvers<string>();
  const log: PeersOptions["log"] = (_level, message) => logged.resolve(message);
  const peers = new Peers(
    partialFake<PeersOptions>({
      memberOf: () => ({ peerAddress: address }),
      post() {},
      log,
    }),
  );
  const failure = new VouchError("unavailable", `${address} cannot be reached`, {
    cause: Object.assign(new Error("Failed to connect"), { code }),
  });
  peers.attach(partialFake<PeerEndpoint>({ dial: () => Promise.reject(failure) }));
  void peers.dial("n2/boot");
  expect(await logged.promise).toStartWith(`n2 at ${address} cannot be reached: `);
  expect(await logged.promise).toContain(cause);
});

test("a peer that was reached before gets no advice about its address, but its next process does", async () => {
  const logged: string[] = [];
  const peers = new Peers(
    partialFake<PeersOptions>({
      memberOf: () => ({ peerAddress: "127.0.0.1:7400" }),
      post() {},
      log: (_level, message) => logged.push(message),
    }),
  );
  let isAlive = true;
  const failure = new VouchError("unavailable", "127.0.0.1:7400 cannot be reached");
  peers.attach(partialFake<PeerEndpoint>({ dial: () => (isAlive ? Promise.resolve({}) : Promise.reject(failure)) }));
  await peers.dial("n2/first");
  isAlive = false;
  await peers.dial("n2/first");
  await peers.dial("n2/second");
  expect(logged).toEqual([expect.stringContaining("it was reached before"), expect.stringContaining("--peer-listen")]);
});
