/** Describes the plan of a rollback for people and for programs. The module is pure. */

import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import type { FieldChange } from "../../api/generated/tswarm/v1/history.js";
import { ServiceRollback_Action as Action } from "../../api/generated/tswarm/v1/releases.js";
import { stepsOf } from "../../model/hooks/pre-start.js";
import { type HttpRoute, serviceRouting } from "../../model/ingress/http-routes.js";
import { hasAccessRule } from "../../model/ingress/route-opening.js";
import { STACK_IMAGE_LABEL } from "../../model/labels/stack-labels.js";
import { isListed, isOpenToAll } from "../../model/network/list-ports.js";
import { listWarnings } from "../../model/network/listed-ports.js";
import { portRanges, publishedText } from "../../model/ports/port-ranges.js";
import { type PortNumbers, portKey, restrictionOf } from "../../model/ports/publish-label.js";
import { openingWarnings } from "../../model/ports/publish-opening.js";
import { variableName } from "../../model/secrets/variable-name.js";
import { FILE_EDITS_LABEL, isArchiveSecret, pathOfArchive } from "../../model/stacks/project-files.js";
import { formatEnum } from "../../model/text/format.js";
import { readWorkload } from "../../model/workload.js";
import { changeText } from "../../operations/history/describe.js";
import { commitText, messageText } from "../../operations/history/releases.js";
import { handoverText } from "./handover-plan.js";
import { isWritten, type RollbackPlan, type RollbackStep } from "./release-rollback.js";
import { differingFields } from "./service-fields.js";

export function rollbackLines(plan: RollbackPlan): readonly string[] {
  return [...rollbackEffects(plan, changeLines), ...rollbackWarnings(plan.steps), ...dataLines(plan)];
}

/** Says what becomes of the data. A project's files in volumes go back unless the application has changed them. */
export function dataLines({ steps }: Pick<RollbackPlan, "steps">): readonly string[] {
  const bringsFiles = steps
    .filter(isWritten)
    .some(({ live, spec }) =>
      secretsOf(spec).some(
        (name) => isArchiveSecret({ kind: "secret", name }) && !secretsOf(live?.spec).includes(name),
      ),
    );
  return bringsFiles
    ? [
        "Project files that were copied into volumes are rolled back, unless they were edited in the volume.",
        "All other data stays as it is: migrations are not undone.",
      ]
    : ["Volumes and their data stay as they are: migrations are not undone."];
}

/** @param linesOf describes a field that changes */
export function rollbackEffects(
  { release, steps, handovers = [], notes = [] }: RollbackPlan,
  linesOf: typeof changeLines,
): readonly string[] {
  const about = [commitText(release), messageText(release)].filter(Boolean).join(", ");
  return [
    `roll back ${release.stack} to release ${release.number}${about && ` (${about})`}`,
    ...handovers.map(handoverText),
    ...steps.flatMap((step) => stepLines(step, linesOf)),
    ...notes,
  ];
}

export function rollbackJson({ release, steps, notes = [] }: RollbackPlan): Record<string, unknown> {
  const changes = steps
    .filter(({ action }) => action !== Action.KEEP)
    .map(({ name, action, changes: fields }) => ({
      kind: "service",
      name,
      action: formatEnum(Action, action),
      fields,
    }));
  return { stack: release.stack, release: release.number, changes, notes, warnings: rollbackWarnings(steps) };
}

function stepLines(step: RollbackStep, linesOf: typeof changeLines): readonly string[] {
  const { name, action, spec, changes } = step;
  switch (action) {
    case Action.UPDATE:
      return [`update service ${name}`, ...new Set([...changes, ...variableChanges(step)].flatMap(linesOf))];
    case Action.CREATE:
      return [`create service ${name}${stepsOf(spec).length > 0 ? ": its pre-start steps do not run again" : ""}`];
    case Action.REMOVE:
      return [`remove service ${name}: it is not in that release`];
    case Action.SKIP:
      return [`leave service ${name} as it is: rolling it back would run this one-time job again`];
    default:
      return [];
  }
}

/** The leader cuts a long list of changes short, and does not name the variables of pre-start steps. */
function variableChanges({ live, spec }: RollbackStep): readonly FieldChange[] {
  const variablesOf = (one: ServiceSpec | undefined): ReadonlyMap<string, string> =>
    new Map([
      ...readWorkload(one?.task).settings.env.map((entry) => [`env ${variableName(entry)}`, entry] as const),
      ...stepsOf(one).flatMap(({ environment = {} }, at) =>
        Object.entries(environment).map(([name, value]) => [`pre_start[${at}] env ${name}`, value] as const),
      ),
    ]);
  const fields = differingFields(variablesOf(live?.spec), variablesOf(spec));
  return fields.map((field) => ({ field, before: "", after: "", hidden: true }));
}

/** Leaves out the label that repeats the image, and shortens images, secrets and configs to what tells them apart. */
function changeLines(change: FieldChange): readonly string[] {
  if (change.field === `label ${STACK_IMAGE_LABEL}`) return [];
  if (change.field === `container-label ${FILE_EDITS_LABEL}`)
    return ["  files that were edited on its node stay as they are"];
  const path = pathOfArchive(change.field);
  if (path !== undefined) return [`  the files of ${path}`];
  const without = (pattern: RegExp, kept = ""): FieldChange => ({
    ...change,
    before: change.before.replace(pattern, kept),
    after: change.after.replace(pattern, kept),
  });
  if (change.field === "image") return [`  ${changeText(without(/tswarm\.internal\/|sha256:(\w{12})\w*/g, "$1"))}`];
  return [`  ${changeText(/^(secret|config) /.test(change.field) ? without(/source=|,id=\w+/g) : change)}`];
}

/** Names the secrets that go back, and the ports and routes that return. */
export function rollbackWarnings(steps: readonly RollbackStep[]): readonly string[] {
  return steps.filter(isWritten).flatMap(({ name, live, spec }) => {
    const gained = (list: (spec: ServiceSpec | undefined) => readonly string[]) =>
      list(spec).filter((one) => !list(live?.spec).includes(one));
    return [
      ...gained(secretsOf)
        .filter((secret) => !isArchiveSecret({ kind: "secret", name: secret }))
        .map((secret) => `goes back to the earlier secret ${secret}`),
      ...returningPorts(live?.spec, spec),
      ...gained(routesOf).map((route) =>
        routesOf(spec, hasAccessRule).includes(route)
          ? `serves the route ${route} again, with its access rules`
          : `opens the route ${route} again`,
      ),
    ]
      .map((text) => `service ${name} ${text}`)
      .concat(
        [openingWarnings, listWarnings]
          .flatMap((find) => find(live?.spec, spec!))
          .map((text) => `service ${name}: ${text}`),
      );
  });
}

function secretsOf(spec: ServiceSpec | undefined): readonly string[] {
  return readWorkload(spec?.task).settings.secrets.map(({ secretName }) => secretName);
}

function returningPorts(live: ServiceSpec | undefined, spec: ServiceSpec | undefined): readonly string[] {
  const open = new Set(live?.endpoint?.ports.map(portKey));
  const gained = spec?.endpoint?.ports.filter((port) => !open.has(portKey(port))) ?? [];
  return [...Map.groupBy(gained, (port) => limitText(spec, port))].flatMap(([limit, ports]) =>
    portRanges(ports).map((port) => {
      const name = portKey(port).replace(/^\d+/, publishedText(port));
      return limit ? `publishes the port ${name} again, ${limit}` : `opens the port ${name} again`;
    }),
  );
}

function limitText(spec: ServiceSpec | undefined, port: PortNumbers): string | undefined {
  if (isOpenToAll(spec, port)) return undefined;
  if (isListed(spec, port)) return "only for the clients in its allow list";
  return `only on ${restrictionOf(spec).addressesOf(port)?.join(", ") || "the addresses in its label"}`;
}

function routesOf(spec: ServiceSpec | undefined, fits: (route: HttpRoute) => boolean = () => true): readonly string[] {
  const routes = serviceRouting(spec)?.routes.filter(fits) ?? [];
  return routes.flatMap(({ hosts, paths }) => hosts.flatMap((host) => paths.map((path) => host + path)));
}
