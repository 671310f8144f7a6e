/** Tests when a cluster encrypts by itself, over which addresses it admits a node, and what `why` says of an older one. */
import test from "ava";
import { Network, Node } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { ClusterSpec } from "../../../src/api/generated/docker/swarmkit/v1/specs.js";
import { type FirstNode, initialEncryption } from "../../../src/daemon/node/init-encryption.js";
import { clearTrafficProblems } from "../../../src/diagnosis/network/clear-traffic.js";
import {
  ENCRYPTS_PUBLIC_LABEL as MARK,
  DEFAULT_ENCRYPTION_LABEL as SETTING,
} from "../../../src/model/encryption/default-encryption.js";
import type { Encryption } from "../../../src/model/encryption/network-encryption.js";
import { needsPrivateAddresses, withKeptEncryption } from "../../../src/model/encryption/public-traffic.js";
import { snapshotOf } from "../../../src/operations/snapshot/cluster-snapshot.js";

type Labels = Record<string, string>;

const PUBLIC = "198.51.100.1";
const PRIVATE = "10.1.0.1";
const NEW = { [MARK]: "true" };

const specOf = (labels: Labels): ClusterSpec => ClusterSpec.fromPartial({ annotations: { labels } });

function network(name: string, options: Labels = {}, driver = "overlay"): Network {
  return Network.fromPartial({ id: name, spec: { annotations: { name }, driverConfig: { name: driver, options } } });
}

test("init encrypts on a public address with the first kind that the host has, unless it is told otherwise", (t) => {
  const chosen = (first: Omit<FirstNode, "dataPathPort">, kinds: readonly Encryption[], asked: Labels = {}) => {
    const { labels } = initialEncryption(asked, { ...first, dataPathPort: 4789 }, (_, isBehindNat) => ({
      encryption: kinds.filter((kind) => kind !== "ipsec" || !isBehindNat),
      encryptionProblems: {},
    }));
    t.like(labels, NEW);
    return labels[SETTING];
  };
  const both = ["ipsec", "wireguard"] as const;
  const exposed = { underlay: { address: PUBLIC } };
  t.is(chosen(exposed, both), "wireguard");
  t.is(chosen(exposed, ["ipsec"]), "ipsec");
  t.is(chosen(exposed, []), undefined);
  t.is(chosen(exposed, both, { [SETTING]: "none" }), undefined);
  t.is(chosen({ underlay: { address: PRIVATE } }, both), undefined);
  const behindNat = [
    { underlay: { address: PUBLIC, boundAddress: PRIVATE } },
    { underlay: { address: PRIVATE }, natCandidate: PUBLIC },
  ];
  for (const first of behindNat) t.deepEqual([chosen(first, both), chosen(first, ["ipsec"])], ["wireguard", undefined]);
});

const SEALED = network("ingress", { encryption: "wireguard" });
const ADMISSIONS: Record<string, readonly [Labels, readonly Network[], needsPrivate: boolean]> = {
  "an older cluster": [{}, [network("ingress")], false],
  "a new one without a choice": [NEW, [network("ingress")], true],
  "one whose next network would be unencrypted": [NEW, [SEALED], true],
  "one that has chosen none": [{ ...NEW, [SETTING]: "none" }, [network("ingress")], false],
  "one that has a network from before its choice": [{ ...NEW, [SETTING]: "ipsec" }, [SEALED, network("back")], true],
  "one whose other networks decline, or stay on a node": [
    { ...NEW, [SETTING]: "wireguard" },
    [SEALED, network("plain", { encryption: "none" }), network("host", {}, "host")],
    false,
  ],
};

for (const [title, [labels, networks, expected]] of Object.entries(ADMISSIONS)) {
  test(`${title} ${expected ? "refuses" : "admits"} nodes over public addresses`, (t) => {
    t.is(needsPrivateAddresses(specOf(labels), networks), expected);
  });
}

test("an update that sends other labels keeps the mark, and gives none to an older cluster", (t) => {
  t.deepEqual(withKeptEncryption(specOf({ a: "b" }), specOf(NEW)), specOf({ a: "b", ...NEW }));
  t.deepEqual(withKeptEncryption(specOf({ a: "b" }), specOf({})), specOf({ a: "b" }));
});

test("why names the networks that cross public addresses unencrypted, unless the cluster has chosen that", (t) => {
  const summaries = (addresses: readonly string[], isDeclined = false) => {
    const nodes = addresses.map((addr) => Node.fromPartial({ id: addr, status: { addr } }));
    const snapshot = snapshotOf({ nodes, networks: [SEALED, network("back")], encryption: { isDeclined } });
    return clearTrafficProblems(snapshot).map(({ summary }) => summary);
  };
  t.deepEqual(summaries([PRIVATE, PUBLIC]), ["the traffic of back crosses public addresses unencrypted"]);
  t.deepEqual(summaries([PRIVATE, PUBLIC], true), []);
  t.deepEqual(summaries([PRIVATE, "10.1.0.2"]), []);
  t.deepEqual(summaries([PUBLIC]), []);
});
