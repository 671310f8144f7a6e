/**
 * Sums up what a restore of the state would undo: deployments, the places of volumes, and who has access. What the
 * cluster changes by itself, such as tasks and the states of nodes, is left out. It only reads the store.
 */
import { createHash } from "node:crypto";
import { ClusterSpec, NodeSpec } from "../../../../api/generated/docker/swarmkit/v1/specs.js";
import { isOver } from "../../../../model/stacks/deployments.js";
import { versionOf } from "../../../../store/change.js";
import type { StoreReader } from "../../../../store/tables.js";
import type { Selector } from "../../../../store/watch-hub.js";
import type { Codec } from "../../../resource-records.js";
import { lastRestore } from "../../../state-restore.js";
import { POLICIES } from "../../ingress/policy-records.js";
import { SETTINGS } from "../../ingress/settings.js";
import { DEPLOYMENTS } from "../../stacks/deployments/records.js";
import { VARIABLES } from "../../stacks/variables/records.js";
import { PINS } from "../volumes/records.js";
import { isRestoring, RESTORES } from "./records.js";

/** Selects the changes after which the digest may be another. */
export const DIGESTED: readonly Selector[] = [
  ...(["service", "secret", "config", "network", "node", "cluster"] as const).map((kind) => ({ kind })),
  ...[POLICIES, SETTINGS, DEPLOYMENTS, PINS, RESTORES, VARIABLES].map(({ selector }) => selector),
];

/** Every manager computes the same digest of the same state. */
export function stateDigest(read: StoreReader): string {
  const settings = [POLICIES, SETTINGS].flatMap(({ kind }) => read.find("resource", "kind", kind));
  const facts = [
    ...read.all("service").map(({ id, specVersion }) => [id, specVersion?.index ?? 0]),
    ...[...read.all("secret"), ...read.all("config"), ...settings].map((one) => [one.id, versionOf(one)]),
    ...read.all("network").map(({ id }) => [id]),
    ...read.all("node").map(({ id, spec }) => [id, spec && textOf(NodeSpec, spec)]),
    // The cluster's labels list the client certificates.
    ...read.all("cluster").map(({ spec, rootCa, unlockKeys }) => {
      const keys = unlockKeys.map(({ key }) => key.toString("hex"));
      return [
        spec && textOf(ClusterSpec, spec),
        rootCa?.caCertHash,
        rootCa?.joinTokens?.worker,
        rootCa?.joinTokens?.manager,
        keys,
      ];
    }),
    // A backup that has caught an operation under way is followed by one that has its end.
    ...DEPLOYMENTS.all(read).flatMap((one) => (isOver(one) ? [] : [[one.id]])),
    ...PINS.all(read).map(({ name, nodeId, isReleased, operation, moveId }) => [
      name,
      nodeId,
      isReleased,
      operation === "backup" ? "" : moveId,
    ]),
    ...VARIABLES.all(read).map(({ project, version }) => [VARIABLES.idOf(project), version]),
    ...RESTORES.all(read).map((one) => [one.id, isRestoring(one)]),
    [lastRestore(read)?.id],
  ];
  const lines = facts.map((fact) => JSON.stringify(fact)).sort();
  return createHash("sha256").update(lines.join("\n")).digest("base64url");
}

function textOf<Spec>(codec: Codec<Spec>, spec: Spec): string {
  return Buffer.from(codec.encode(spec).finish()).toString("base64");
}
