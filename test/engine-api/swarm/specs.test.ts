/** Specifications of swarms, nodes, secrets, configs and networks: what a client has sent comes back, and nothing else. */
import { isDeepStrictEqual } from "node:util";
import test from "ava";
import * as fc from "fast-check";
import { Network } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import {
  ClusterSpec,
  ConfigSpec,
  NetworkSpec,
  NodeSpec,
  SecretSpec,
} from "../../../src/api/generated/docker/swarmkit/v1/specs.js";
import type { Codec } from "../../../src/engine-api/swarm/convert/codec.js";
import { networkFromJson, networkToJson } from "../../../src/engine-api/swarm/convert/network.js";
import { nodeSpec } from "../../../src/engine-api/swarm/convert/node.js";
import { configSpec, secretSpec } from "../../../src/engine-api/swarm/convert/payload.js";
import { clusterSpec } from "../../../src/engine-api/swarm/convert/swarm.js";
import { forAll } from "../../for-all.js";

const NEWEST = 51;
const SEED = { seed: 20_261_220, numRuns: 200 };

type Json = Readonly<Record<string, unknown>>;
interface Message<M> {
  encode(message: M): { finish(): Uint8Array };
  decode(bytes: Uint8Array): M;
}

const all = (fields: Record<string, fc.Arbitrary<unknown>>, some: Record<string, fc.Arbitrary<unknown>> = {}) =>
  fc.record(
    { ...fields, ...some },
    {
      requiredKeys: Object.keys(fields),
      noNullPrototype: true,
    },
  ) as unknown as fc.Arbitrary<Json>;
const word = fc.stringMatching(/^[a-zA-Z0-9.-]{1,10}$/);
const labels = fc.dictionary(word, fc.string({ maxLength: 4 }), { maxKeys: 2, noNullPrototype: true });
const someLabels = fc.dictionary(word, word, { minKeys: 1, maxKeys: 2, noNullPrototype: true });
const count = fc.integer({ min: 1, max: 100_000 });
const spanNs = fc.integer({ min: 1, max: 8 * 10 ** 15 });
const data = fc.uint8Array({ minLength: 1, maxLength: 40 }).map((bytes) => Buffer.from(bytes).toString("base64"));
const driver = all({ Name: word }, { Options: someLabels });

const externalCa = all({ Protocol: fc.constant("cfssl"), URL: fc.webUrl(), CACert: word }, { Options: someLabels });
const swarm = all({
  Name: fc.constant("default"),
  Labels: labels,
  Orchestration: all({ TaskHistoryRetentionLimit: fc.integer({ min: -1, max: 10 }) }),
  Raft: all({
    SnapshotInterval: count,
    KeepOldSnapshots: fc.nat(9),
    LogEntriesForSlowFollowers: count,
    ElectionTick: count,
    HeartbeatTick: count,
  }),
  Dispatcher: all({ HeartbeatPeriod: spanNs }),
  CAConfig: all(
    { NodeCertExpiry: spanNs },
    { ExternalCAs: fc.array(externalCa, { minLength: 1, maxLength: 2 }), ForceRotate: count },
  ),
  TaskDefaults: all({}, { LogDriver: driver }),
  EncryptionConfig: all({ AutoLockManagers: fc.boolean() }),
});
const node = all(
  {
    Labels: labels,
    Role: fc.constantFrom("worker", "manager"),
    Availability: fc.constantFrom("active", "pause", "drain"),
  },
  { Name: word },
);
const config = all({ Name: word, Labels: labels, Data: data }, { Templating: driver });
const secret = all({ Name: word, Labels: labels, Data: data }, { Templating: driver, Driver: driver });

/** Sends a specification, lets the cluster keep it as a message, and reads it. */
function shown<M>(codec: Codec<M>, message: Message<M>, sent: unknown): unknown {
  const kept = message.decode(message.encode(codec.decode(sent, NEWEST, "")).finish());
  return JSON.parse(JSON.stringify(codec.encode(kept, NEWEST)));
}

function comesBack<M>(what: string, codec: Codec<M>, message: Message<M>, specs: fc.Arbitrary<Json>): void {
  test(`the specification of a ${what} comes back as it was sent`, async (t) => {
    await forAll(t, [specs], SEED, (sent) => isDeepStrictEqual(shown(codec, message, sent), sent));
  });
}

comesBack("swarm", clusterSpec, ClusterSpec, swarm);
comesBack("node", nodeSpec, NodeSpec, node);
comesBack("config", configSpec, ConfigSpec, config);
comesBack("secret", secretSpec, SecretSpec, secret);

test("a network is shown as it was created", async (t) => {
  const sent = all(
    { Name: word, Driver: fc.constant("overlay") },
    {
      Labels: someLabels,
      Options: someLabels,
      Internal: fc.boolean(),
      Attachable: fc.boolean(),
      Ingress: fc.boolean(),
      EnableIPv6: fc.boolean(),
      IPAM: all({ Config: fc.array(all({ Subnet: word }, { IPRange: word, Gateway: word }), { maxLength: 2 }) }),
    },
  );
  await forAll(t, [sent], SEED, (wanted) => {
    const spec = networkFromJson(wanted, NEWEST);
    const kept = NetworkSpec.decode(NetworkSpec.encode(spec).finish());
    // The cluster adopts the requested IPAM configuration unchanged.
    const found = networkToJson(Network.fromPartial({ id: "n", spec: kept, ipam: kept.ipam } as never), NEWEST) as Json;
    const { IPAM, ...rest } = wanted as { readonly IPAM?: { readonly Config: unknown } } & Json;
    const configs = (found.IPAM as { readonly Config: unknown }).Config;
    return (
      Object.entries(rest).every(([key, value]) => isDeepStrictEqual(found[key], value)) &&
      isDeepStrictEqual(configs, IPAM?.Config ?? [])
    );
  });
});

test("omitted fields of a swarm's specification get their defaults", (t) => {
  t.deepEqual(shown(clusterSpec, ClusterSpec, { AcceptancePolicy: {}, Raft: { SnapshotInterval: null } }), {
    Labels: {},
    Orchestration: { TaskHistoryRetentionLimit: 5 },
    Raft: {
      SnapshotInterval: 10_000,
      KeepOldSnapshots: 0,
      LogEntriesForSlowFollowers: 500,
      ElectionTick: 10,
      HeartbeatTick: 1,
    },
    Dispatcher: { HeartbeatPeriod: 5_000_000_000 },
    CAConfig: { NodeCertExpiry: 7_776_000_000_000_000 },
  });
});
