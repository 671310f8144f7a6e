/** Carries out a planned deployment: first what services need, then the services, and at last it removes what nothing needs any more. */
import { ControlService } from "../../api/generated/docker/swarmkit/v1/control.js";
import type { ConfigSpec, SecretSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { ServiceWrite } from "../../api/generated/tswarm/v1/service_images.js";
import { type Connection, unlessStatus } from "../../client/connection.js";
import { type PollOptions, pollOrFail } from "../../client/poll.js";
import { retryOnConflict } from "../../client/retry-on-conflict.js";
import { Status } from "../../client/rpc/status.js";
import { findUnused, remove } from "./clean-up.js";
import { Handovers } from "./handovers.js";
import type { LiveObjects } from "./live-stack.js";
import type { Payload, PayloadPlan } from "./payload-versions.js";
import type { Plan, ServicePlan, StackObject } from "./plan.js";
import { namingOf, referencesOf, withIds } from "./references.js";
import { withSubject } from "./refusal.js";
import { Rollout, type RolloutOptions } from "./rollout.js";
import { mergedSpec } from "./service-change.js";
import { readStackView } from "./stack-view.js";

/** One thing that a deployment has done. */
export interface Change {
  readonly kind: "service" | "network" | "secret" | "config";
  readonly id: string;
  readonly name: string;
  readonly action: "created" | "updated" | "stopped" | "removed";
}

export interface DeployOptions extends Omit<RolloutOptions, "changed"> {
  /** Reports each change once it is made. */
  did(change: Change): void;
}

/**
 * Applies a plan: creates networks, secrets and configs, and then rolls out the services.
 * @throws ClientError, after which everything that was reported stays as it is
 */
export async function deploy(
  connection: Connection,
  plan: Plan,
  live: LiveObjects,
  options: DeployOptions,
): Promise<void> {
  const hasNew = plan.networks.length > 0 || plan.services.some(({ action }) => action === "create");
  if (hasNew) await untilRemovedTasksStop(connection, plan.stack, options);
  const made = new Map<string, string>();
  const report = (change: Change) => {
    made.set(`${change.kind} ${change.name}`, change.id);
    options.did(change);
  };
  for (const spec of plan.networks) {
    const name = spec.annotations?.name ?? "";
    const { network } = await withSubject(`network ${name}`, connection.call(ControlService.createNetwork, { spec }));
    report({ kind: "network", id: network?.id ?? "", name, action: "created" });
  }
  for (const payload of plan.payloads) {
    if (payload.action === "create") {
      report(await withSubject(`${payload.kind} ${payload.name}`, createPayload(connection, payload)));
    }
    if (payload.action === "label" && payload.live) report(await labelPayload(connection, payload, payload.live));
  }
  const objects = { references: referencesOf(plan.payloads, live, made), naming: namingOf(live) };
  const changed: RolloutOptions["changed"] = (service, action) => options.did({ kind: "service", ...service, action });
  const writeOf = ({ wanted, live: present, images }: ServicePlan) => {
    const written = withIds(wanted.spec, objects.references);
    const spec = present?.spec ? mergedSpec(present.spec, written, objects.naming, !wanted.hasReplicas) : written;
    return {
      $case: "write" as const,
      value: { ...ServiceWrite.fromPartial({ ...images, serviceId: present?.id }), spec },
    };
  };
  const handovers = new Handovers(connection, plan, writeOf, options);
  await new Rollout(connection, plan, objects, {
    ...options,
    changed,
    makeWay: (next) => handovers.makeWayFor(next),
  }).run();
}

async function createPayload(connection: Connection, { kind, name, spec }: PayloadPlan): Promise<Change> {
  const created =
    kind === "secret"
      ? (await connection.call(ControlService.createSecret, { spec: spec as SecretSpec })).secret
      : (await connection.call(ControlService.createConfig, { spec: spec as ConfigSpec })).config;
  return { kind, id: created?.id ?? "", name, action: "created" };
}

async function labelPayload(connection: Connection, { kind, name, spec }: PayloadPlan, live: Payload): Promise<Change> {
  await retryOnConflict<Payload, void>(`${kind} ${name}`, live, {
    async write({ id, meta }) {
      const version = meta?.version;
      if (kind === "secret") {
        await connection.call(ControlService.updateSecret, {
          secretId: id,
          secretVersion: version,
          spec: spec as SecretSpec,
        });
      } else {
        await connection.call(ControlService.updateConfig, {
          configId: id,
          configVersion: version,
          spec: spec as ConfigSpec,
        });
      }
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
  let isReported = false;
  await pollOrFail(
    options,
    async () => {
      left = (await readStackView(connection, stack)).leftOver.length;
      if (left === 0) return true;
      if (!isReported)
        options.tell(`waiting for ${left === 1 ? "a task" : `${left} tasks`} of removed services of ${stack} to stop`);
      isReported = true;
      return undefined;
    },
    (time) => `${left === 1 ? "a task" : `${left} tasks`} of removed services of ${stack} did not stop within ${time}`,
  );
}

/**
 * Removes secrets and configs with an earlier content that nothing uses any more.
 * @param isAll whether to remove everything that is not in the file any more, beginning with the services
 * @throws ClientError
 */
export async function prune(
  connection: Connection,
  plan: Plan,
  isAll: boolean,
  options: Pick<DeployOptions, "now" | "signal" | "waitTimeoutMs" | "tell" | "did" | "detach">,
): Promise<void> {
  const removeAll = async (objects: readonly StackObject[]) => {
    for (const one of objects) if (await remove(connection, one)) options.did({ ...one, action: "removed" });
  };
  if (isAll) {
    const services = plan.orphans.filter(({ kind }) => kind === "service");
    await removeAll(services);
    if (services.length > 0 && !options.detach) await untilRemovedTasksStop(connection, plan.stack, options);
  }
  const removal = removeAll(await findUnused(connection, plan, isAll));
  // A limited certificate leaves earlier contents to the next deployment that may remove them.
  await (isAll ? removal : unlessStatus(Status.PERMISSION_DENIED, removal));
}
