/** Finds what has changed in a cluster since its state was imported, which a return to the saved state would lose. Pure. */

import { createHash } from "node:crypto";
import type { Annotations } from "../../api/generated/docker/swarmkit/v1/types.js";
import { CRONJOB_LABELS } from "../../manager/features/tasks/schedules/feature.js";
import { hasSchedule, runsOnSchedule } from "../../model/schedules/labels.js";
import { nodeName } from "../../operations/objects.js";
import { fieldsOf, type ObjectNaming, PARTS } from "../../rollout/plan/service-fields.js";
import type { Survey } from "../survey.js";
import type { SavedSwarm } from "./move-folder.js";

type Digests = Readonly<Record<string, string>>;
type Named = { readonly id: string; readonly spec: { readonly annotations: Annotations | undefined } | undefined };

/** Gives each object a digest of what users can change, by its kind and name. It is the same whichever kind of manager answers. */
export function objectDigests(survey: Survey): Digests {
  const { cluster, nodes, services, networks, secrets, configs, backups, ingress } = survey;
  const named = <Found extends Named>(kind: string, objects: readonly Found[], partOf: (object: Found) => unknown) =>
    objects.map((object) => [`${kind} ${object.spec?.annotations?.name}`, [object.id, partOf(object)]] as const);
  const labels = ({ spec }: Named) => spec?.annotations?.labels;
  const entries = [
    // An equal version proves that nothing has changed. For another one, serviceContents decides.
    ...named("service", services, ({ specVersion }) => specVersion?.index ?? 0),
    ...named("network", networks, labels),
    ...named("secret", secrets, labels),
    ...named("config", configs, labels),
    ...nodes.map((node) => [`node ${nodeName(node)}`, [node.id, labels(node)]] as const),
    ["the cluster's settings", cluster.spec] as const,
    ["the join tokens", cluster.rootCa?.joinTokens] as const,
    // Docker's state has none of these.
    ...(backups?.targets ?? []).map(({ name }) => [`backup target ${name}`, true] as const),
    ...(survey.notifications ?? []).map(({ name }) => [`notification target ${name}`, true] as const),
    ...(ingress?.settings?.isEnabled ? [["the HTTPS proxy", true] as const] : []),
    ...(services.some((one) => !hasSchedule(one.spec) && runsOnSchedule(one))
      ? [[CRONJOB_LABELS.what, true] as const]
      : []),
  ];
  return Object.fromEntries(entries.map(([name, part]) => [name, digest(part)]));
}

/** Gives each service a digest of what it means, however a client has written it. The names are those of {@link objectDigests}. */
export function serviceContents({ services }: Survey): Digests {
  const byId: ObjectNaming = { network: (id) => id, payload: (id) => id };
  return Object.fromEntries(
    services.map(({ id, spec }) => {
      const fields = spec ? PARTS.flatMap((part) => [...fieldsOf(part, spec, byId)]) : [];
      return [`service ${spec?.annotations?.name}`, digest([id, Object.fromEntries(fields)])];
    }),
  );
}

/** Names the objects that were created, changed or removed. */
export function changedObjects(before: Digests, now: Digests): readonly string[] {
  return Object.keys({ ...before, ...now })
    .filter((name) => before[name] !== now[name])
    .sort();
}

/** Names what a return to the saved state would lose. A service that was only deployed again, or restarted, is not among them. */
export function lostChanges({ objects, contents = {} }: SavedSwarm, survey: Survey): readonly string[] {
  const now = serviceContents(survey);
  const isSame = (name: string) => name in contents && contents[name] === now[name];
  return changedObjects(objects, objectDigests(survey)).filter((name) => !isSame(name));
}

/** Maps have no order on the wire. */
function digest(value: unknown): string {
  const sorted = (_key: string, part: unknown) =>
    typeof part === "object" && part !== null && !Array.isArray(part)
      ? Object.fromEntries(Object.entries(part).sort(([a], [b]) => (a < b ? -1 : 1)))
      : part;
  return createHash("sha256")
    .update(JSON.stringify(value, sorted) ?? "")
    .digest("hex");
}
