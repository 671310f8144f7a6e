/** Makes the stack for `--images-only`: the services as they run, with the images of the files. The module is pure. */
import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { RestartPolicy_RestartCondition as Restart } from "../../api/generated/docker/swarmkit/v1/types.js";
import { PRE_START_LABEL, stepsOf, writePreStart } from "../../model/hooks/pre-start.js";
import { isImageMount } from "../../model/images/service-images.js";
import { hasSchedule } from "../../model/schedules/labels.js";
import { isJob } from "../../model/service-spec.js";
import { ownerName } from "../../model/sidecars.js";
import { containerOf } from "../../model/workload.js";
import { ClientError } from "../../operations/failure.js";
import { nameOf, stackOf } from "../../rollout/plan/live-stack.js";
import { type Dependency, IMAGE_LABEL, type Stack, type StackService } from "../../rollout/stack.js";
import type { ImagesOfService, ImagesOfStack } from "../compose/images-only.js";

/** @throws ClientError when an image of the files has no place in the running services */
export function withNewImages({ name, services, warnings, options }: ImagesOfStack, live: readonly Service[]): Stack {
  const running = new Map(live.filter((one) => stackOf(one) === name).map((one) => [nameOf(one), one.spec]));
  const specs = new Map(services.map((one) => [one.name, running.get(one.fullName)]));
  const obstacles = services.flatMap((one) => obstacleOf(one, specs.get(one.name)) ?? []);
  if (obstacles.length > 0) {
    throw new ClientError(
      `nothing was changed: ${obstacles.join("; ")}; with --images-only, only images can change; to apply other changes, deploy once without --images-only, from a login with full access`,
    );
  }
  const dependencies = ({ dependsOn }: ImagesOfService, spec: ServiceSpec): readonly Dependency[] => [
    ...dependsOn.map((one) =>
      one.condition === "completed" && !completes(specs.get(one.service))
        ? { ...one, condition: "started" as const }
        : one,
    ),
    ...services
      .filter(({ fullName }) => fullName === ownerName(spec.task))
      .map((owner) => ({ service: owner.name, condition: "started" as const, isOptional: false })),
  ];
  return {
    name,
    services: services.map((one): StackService => {
      const spec = specs.get(one.name)!;
      const { name, build, buildKey } = one;
      const dependsOn = dependencies(one, spec);
      return { name, build, buildKey, spec: withImagesOf(one, spec), hasReplicas: false, dependsOn };
    }),
    networks: [],
    secrets: [],
    configs: [],
    external: { networks: [], secrets: [], configs: [] },
    warnings,
    ...(options && { options }),
  };
}

function obstacleOf(wanted: ImagesOfService, spec: ServiceSpec | undefined): string | undefined {
  const service = `the service ${wanted.fullName}`;
  if (!spec) return `${service} does not exist, or your client certificate gives no access to it`;
  if (!wanted.image) return undefined;
  const container = containerOf(spec.task);
  if (!container) return `${service} runs no container`;
  if (wanted.stepImages.some(Boolean) && wanted.stepImages.length !== stepsOf(spec).length)
    return `${service} has different pre_start steps than the Compose files`;
  const mounted = container.mounts.filter(isImageMount).map(({ target }) => target);
  const missing = [...wanted.mountedImages.keys()].find((target) => !mounted.includes(target));
  return missing === undefined ? undefined : `the Compose files add an image mount at ${missing} to ${service}`;
}

/** Whether a service was deployed to run once. A condition that is new in the files must not change its restart policy. */
function completes(spec: ServiceSpec | undefined): boolean {
  if (!spec || hasSchedule(spec)) return false;
  return isJob(spec) || ((spec.task?.restart?.condition ?? Restart.ANY) !== Restart.ANY && spec.update !== undefined);
}

function withImagesOf({ image, stepImages, mountedImages }: ImagesOfService, spec: ServiceSpec): ServiceSpec {
  const container = containerOf(spec.task);
  if (!image || !container) return spec;
  const before = stepsOf(spec);
  const steps = before.map((step, at) => ({ ...step, image: stepImages[at] ?? step.image }));
  const labels = {
    ...spec.annotations!.labels,
    [IMAGE_LABEL]: image.written,
    // Another text of the label would run the steps again.
    ...(steps.some((step, at) => step.image !== before[at]!.image) && {
      [PRE_START_LABEL]: writePreStart(steps.map(({ command, image, ...rest }) => ({ command, image, ...rest }))),
    }),
  };
  const mounts = container.mounts.map((one) => ({ ...one, source: mountedImages.get(one.target) ?? one.source }));
  return {
    ...spec,
    annotations: { ...spec.annotations!, labels },
    task: { ...spec.task!, runtime: { $case: "container", value: { ...container, image: image.reference, mounts } } },
  };
}
