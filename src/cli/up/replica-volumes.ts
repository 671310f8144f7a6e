/** The stage of `tsctl up` that gives replicas volumes for the VOLUMEs of their images, and implements `up -V`. */

import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { type Mount, UpdateConfig_UpdateOrder as Order } from "../../api/generated/docker/swarmkit/v1/types.js";
import { mapConcurrently } from "../../async/map-concurrently.js";
import { ownerName } from "../../model/sidecars.js";
import { withDeployedVolumes } from "../../model/stacks/stack-record.js";
import { lastingMounts } from "../../model/volumes/image-volumes.js";
import { mountsOf } from "../../model/workload.js";
import type { StackPlan } from "../../rollout/plan/plan.js";
import type { Stack } from "../../rollout/stack.js";
import type { PathLine } from "../../stacks/project/mount-edits.js";
import { takesImageVolumes, withEarlierVolumes, withImageVolumes } from "../../stacks/project/replica-volumes.js";
import { CommandError } from "../failure.js";
import { visible } from "../render/table.js";
import { printWarnings } from "../render/warnings.js";
import { findDeclaredVolumes } from "./declared-volumes.js";
import { SERVICES_AT_ONCE } from "./find-images.js";
import type { ProjectFacts } from "./observe.js";
import type { StageResult } from "./stage.js";

/** Gives the services the volumes that they have had so far, and later those that new or renewed services need. @throws ClientError */
export function planReplicaVolumes(given: Stack, project: ProjectFacts): StageResult {
  const { given: invocation, connection, basis, deployed, takeover } = project;
  const { terminal, flags, args } = invocation;
  if (flags.renewAnonVolumes && takeover.plan)
    throw new CommandError(
      "nothing was changed: a takeover from docker compose keeps the volumes of the containers, so -V cannot renew them; leave out -V",
    );
  const chosen = args.length > 0 ? args : given.services.map(({ name }) => name);
  const { replicaVolumes } = withDeployedVolumes(basis.record, deployed);
  const earlier = new Map(Object.entries(replicaVolumes).map(([name, { mounts }]) => [name, mounts]));
  const facts = { stack: given, earlier, renewed: flags.renewAnonVolumes ? chosen : [], nowMs: Date.now() };
  const services = given.services.map((one) => withEarlierVolumes(one, facts));
  const paths = services.flatMap(({ name, spec }) =>
    lastingMounts(spec).map(({ target, source }): PathLine => [`${name}:${target}`, `volume ${source}`]),
  );
  // The plan is made again if another deployment comes between.
  const told = new Set<string>();
  const isNews = (text: string): boolean => !told.has(text) && Boolean(told.add(text));

  async function afterImages({ services: planned }: StackPlan): Promise<ReadonlyMap<string, ServiceSpec>> {
    const open = planned.filter((one) => takesImageVolumes(one, facts));
    const asked = open.filter(({ wanted }) => !(flags.dryRun && wanted.build));
    const answers = await mapConcurrently(asked, SERVICES_AT_ONCE, (one) =>
      findDeclaredVolumes(invocation, connection, one),
    );
    const specs = new Map<string, ServiceSpec>();
    const tied = new Set<string | undefined>();
    for (const [at, plan] of asked.entries()) {
      const declared = answers[at]!;
      if (typeof declared === "string") {
        // Otherwise the replica keeps the anonymous volumes that its node finds.
        const text = `service ${plan.wanted.name}: no node can read its image, so -V renews only the volumes that the service mounts`;
        if (plan.live && declared !== "no-engine" && isNews(text)) printWarnings(terminal, [text]);
        continue;
      }
      const { service, added } = withImageVolumes(plan.wanted, declared, facts);
      if (added.length > 0 || mountsOf(service.spec).length < mountsOf(plan.wanted.spec).length)
        specs.set(service.name, service.spec);
      if (added.length === 0) continue;
      tied.add(plan.name).add(ownerName(service.spec.task));
      const text = addedText(service.name, added);
      if (!flags.quiet && isNews(text)) terminal.writeError(text);
    }
    // A service that writes to a volume does not start its new task first, unless its file says so.
    for (const { wanted } of planned.filter(({ name }) => tied.has(name))) {
      const { update } = given.services.find(({ name }) => name === wanted.name)!.spec;
      if (wanted.spec.update?.order === Order.START_FIRST && update?.order !== Order.START_FIRST)
        specs.set(wanted.name, { ...(specs.get(wanted.name) ?? wanted.spec), update });
    }
    return specs;
  }

  return { stack: { ...given, services }, paths, afterImages };
}

function addedText(name: string, added: readonly Mount[]): string {
  const paths = added.map(({ target }) => target).join(", ");
  const lines = [
    ...added.map(({ target, source }) => `${name}: the image's VOLUME ${target} becomes the volume ${source}`),
    `  That keeps ${name} on one node. If the files do not matter, avoid that with`,
    `  "tmpfs: [${paths}]".`,
  ];
  return lines.map((line) => `${visible(line)}\n`).join("");
}
