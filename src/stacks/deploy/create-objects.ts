/** Creates the networks, secrets and configs of a stack. The client does it, so no stored plan has a secret's data. */

import { ControlService } from "../../api/generated/docker/swarmkit/v1/control.js";
import type { ConfigSpec, SecretSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import type { Connection } from "../../operations/connection.js";
import { makeAttachable, retireNetworks } from "../../operations/network-changes.js";
import { type PollOptions, pollOrFail } from "../../operations/poll.js";
import { retryOnConflict } from "../../operations/retry-on-conflict.js";
import { withSubject } from "../../rollout/checks/refusal.js";
import type { Payload, PayloadPlan } from "../../rollout/plan/payload-versions.js";
import type { StackPlan } from "../../rollout/plan/plan.js";
import { leftOverText, readStackView } from "../../rollout/progress/stack-view.js";

/** One thing that a deployment has done. */
export interface AppliedChange {
  readonly kind: "service" | "network" | "secret" | "config";
  readonly id: string;
  readonly name: string;
  readonly action: "created" | "updated" | "stopped" | "started" | "restarted" | "removed";
}

/**
 * Creates networks, secrets and configs, and makes networks attachable.
 * @throws ClientError, after which what was reported stays as it is
 */
export async function createObjects(
  connection: Connection,
  plan: StackPlan,
  report: (change: AppliedChange) => void,
): Promise<void> {
  if (plan.replaced?.length)
    await retireNetworks(
      connection,
      plan.replaced.map(({ id }) => id),
    );
  for (const spec of plan.networks) {
    const name = spec.annotations?.name ?? "";
    const { network } = await withSubject(`network ${name}`, connection.call(ControlService.createNetwork, { spec }));
    report({ kind: "network", id: network?.id ?? "", name, action: "created" });
  }
  for (const { id, name } of plan.attachable ?? []) {
    await withSubject(`network ${name}`, makeAttachable(connection, [id]));
    report({ kind: "network", id, name, action: "updated" });
  }
  for (const payload of plan.payloads) {
    if (payload.action === "create") {
      report(await withSubject(`${payload.kind} ${payload.name}`, createPayload(connection, payload)));
    }
    if (payload.action === "label" && payload.live) report(await labelPayload(connection, payload, payload.live));
  }
}

async function createPayload(connection: Connection, { kind, name, spec }: PayloadPlan): Promise<AppliedChange> {
  const created =
    kind === "secret"
      ? (await connection.call(ControlService.createSecret, { spec: spec as SecretSpec })).secret
      : (await connection.call(ControlService.createConfig, { spec: spec as ConfigSpec })).config;
  return { kind, id: created?.id ?? "", name, action: "created" };
}

async function labelPayload(
  connection: Connection,
  { kind, name, spec }: PayloadPlan,
  live: Payload,
): Promise<AppliedChange> {
  await retryOnConflict<Payload, void>(`${kind} ${name}`, live, {
    async write({ id, meta }) {
      const secret = { secretId: id, secretVersion: meta?.version, spec: spec as SecretSpec };
      const config = { configId: id, configVersion: meta?.version, spec: spec as ConfigSpec };
      if (kind === "secret") await connection.call(ControlService.updateSecret, secret);
      else await connection.call(ControlService.updateConfig, config);
    },
    async reread() {
      return kind === "secret"
        ? (await connection.call(ControlService.getSecret, { secretId: live.id })).secret
        : (await connection.call(ControlService.getConfig, { configId: live.id })).config;
    },
  });
  return { kind, id: live.id, name, action: "updated" };
}

/** Waits until nothing runs any more of the stack's services that were removed, since their networks, ports and volumes are in use until then. */
export async function untilRemovedTasksStop(
  connection: Connection,
  stack: string,
  options: PollOptions & { tell(text: string): void },
): Promise<void> {
  let left = 0;
  await pollOrFail(
    options,
    async () => {
      const isFirst = left === 0;
      left = (await readStackView(connection, stack)).leftOver.length;
      if (left === 0) return true;
      if (isFirst) options.tell(`waiting for ${leftOverText(stack, left)} to stop`);
      return undefined;
    },
    (time) => `${leftOverText(stack, left)} did not stop within ${time}`,
  );
}
