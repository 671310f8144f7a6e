/** Tells a change of a service's images from other changes, and whether a new image would get access to the host. The module is pure. */
import { isDeepStrictEqual } from "node:util";
import { type Network, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { specChanges } from "../history/spec-changes.js";
import { stepsOf } from "../hooks/pre-start.js";
import { STACK_IMAGE_LABEL } from "../labels/stack-labels.js";
import { hostAccessOf } from "../privileges/host-access.js";
import { serviceNetworks } from "../service-spec.js";
import { withStoredForm } from "../task-meaning.js";
import { containerOf } from "../workload.js";
import { asWritten, mapImages } from "./service-images.js";

/** Stands for changed fields that have no name. */
export const UNNAMED_SETTINGS = "its other settings";

/** Names the fields in which two specifications differ, apart from the images and what comes with them. */
export function otherChanges(stored: ServiceSpec, spec: ServiceSpec): readonly string[] {
  const before = withoutImages(stored);
  const after = withStoredForm(withoutImages(spec), before);
  // Whole messages are compared, so that a field which has no name below still counts.
  if (isDeepStrictEqual(before, after)) return [];
  const fields = specChanges(before, after).map(({ field }) => field);
  return fields.length > 0 ? fields : [UNNAMED_SETTINGS];
}

/** Names the first setting that gives a service's tasks or its pre-start steps access to the host, by the rules of `--no-host-access`. */
export function serviceHostAccess(
  spec: ServiceSpec,
  networkOf: (id: string) => Network | undefined,
): string | undefined {
  const networks = serviceNetworks(spec).map(({ target }) => ({ network: networkOf(target) }));
  const task = { ...Task.fromPartial({ networks, endpoint: { ports: spec.endpoint?.ports ?? [] } }), spec: spec.task };
  return (
    hostAccessOf(task) ??
    (stepsOf(spec).some(({ privileged }) => privileged) ? "a privileged pre-start step" : undefined)
  );
}

/** An image comes with its platforms, its registry's credentials and a stack's label. A forced update only pulls it again. */
function withoutImages(stored: ServiceSpec): ServiceSpec {
  // A copy has the same form for the same content, whoever has made the object.
  const spec = ServiceSpec.decode(ServiceSpec.encode(asWritten(stored)).finish());
  const container = containerOf(spec.task);
  if (!container || !spec.annotations) return spec;
  const { [STACK_IMAGE_LABEL]: _, ...labels } = spec.annotations.labels;
  const { constraints = [], preferences = [], maxReplicas = 0 } = spec.task!.placement ?? {};
  return {
    ...spec,
    annotations: { ...spec.annotations, labels },
    task: {
      ...spec.task!,
      runtime: { $case: "container", value: { ...mapImages(container, () => ""), pullOptions: undefined } },
      placement: { ...spec.task!.placement, constraints, preferences, maxReplicas, platforms: [] },
      forceUpdate: 0,
    },
  };
}
