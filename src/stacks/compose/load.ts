/** Turns Compose files into a stack, in the terms of the cluster. */

import { labelWarnings } from "../../model/labels/label-faults.js";
import type { Stack, StackService } from "../../rollout/stack.js";
import { readBuild, secretsOnlyOfBuilds } from "./build.js";
import type { StackContext } from "./container.js";
import type { Field } from "./field.js";
import { checkJobs } from "./jobs.js";
import { checkKeys, ROOT } from "./keys.js";
import { checkFixedAddresses } from "./meaning/fixed-addresses.js";
import { withImageKeys } from "./meaning/images.js";
import { keysToRead, withComposeMeaning } from "./meaning/services.js";
import { StackNames } from "./names.js";
import { Networks } from "./networks.js";
import { StackFileError } from "./node.js";
import { Payloads } from "./payloads.js";
import { PublishedPorts } from "./ports.js";
import { readProjectOptions } from "./project-options.js";
import { readStackFiles, type StackFiles, type StackRequest } from "./request.js";
import { readService } from "./service.js";
import { withSidecars } from "./sidecars.js";
import { ComposeWarnings } from "./warnings.js";

export type { StackRequest };

/**
 * Loads a stack.
 * @param notes collects the warnings, which the stack has too
 * @throws StackFileError with one line that says where the error is, and what to write
 */
export function loadStack(request: StackRequest, notes = new ComposeWarnings()): Stack {
  const files = readStackFiles(request, notes);
  const { root, variables, reader } = files;
  for (const [key, field] of root.entries()) {
    const isKnown = ROOT.read.has(key) || ROOT.ignored.has(key) || key.startsWith("x-");
    if (isKnown || !field.isMapping || !field.child("image")) continue;
    throw field.error('a service must be defined under "services:"; indent it there');
  }
  checkKeys(root, ROOT, notes, "the file");
  checkJobs(root, notes);
  const name = stackName(request, files);
  const names = new StackNames(name, request.meaning);
  const externalVolumes = new Set<string>();
  const ofProject = request.meaning && { projectPaths: new Map<string, string>() };
  const context: StackContext = {
    meaning: request.meaning,
    names,
    notes,
    reader,
    networks: new Networks(root.get("networks"), names, notes),
    secrets: new Payloads("secret", root.get("secrets"), names, notes, request.allowsAbsentSecrets),
    configs: new Payloads("config", root.get("configs"), names, notes),
    publishedPorts: new PublishedPorts(request.meaning && notes),
    volumes: root.get("volumes"),
    externalVolumes,
    ...ofProject,
    home: variables.get("HOME"),
  };
  const { networks, secrets, configs } = context;
  const section = root.get("services")!;
  const services = wantedServices(request, files).map(([key, service]) => {
    const ignored = request.ignoredKeys?.filter((one) => one.service === key).map((one) => one.key);
    const keys = request.meaning ? keysToRead(service, key, context) : service.without(ignored ?? []);
    const read = readService(key, keys, { ...context, services: section });
    if (!read.buildKey || !request.readsBuilds) return read;
    return { ...read, build: readBuild(service.get("build")!, key, root.get("secrets"), notes) };
  });
  const meant = request.meaning ? withComposeMeaning(services, section, context) : services;
  const ordered = withKnownDependencies(withSidecars(meant, section), section, notes);
  const own = {
    network: networks.readUsed(),
    secret: secrets.readAll(reader, secretsOnlyOfBuilds(root.get("services"))),
    config: configs.readAll(reader),
  };
  for (const kind of ["network", "secret", "config"] as const) {
    for (const { annotations: one } of own[kind])
      for (const text of labelWarnings(kind, one?.labels)) notes.warn(`${kind} ${one?.name}: ${text}`);
  }
  const stack: Stack = {
    name,
    services: ordered,
    networks: own.network,
    secrets: own.secret,
    configs: own.config,
    ...(request.meaning && { inactive: inactiveNames(root, ordered, names) }),
    external: {
      networks: [...networks.external],
      secrets: [...secrets.external],
      configs: [...configs.external],
    },
    externalVolumes: [...externalVolumes],
    ...ofProject,
    ...readProjectOptions(root, notes),
    warnings: notes.warnings(),
  };
  if (!request.meaning) return stack;
  const fixedAddresses = checkFixedAddresses(stack, section, context);
  const payloadSources = [...secrets.mounted.values(), ...configs.mounted.values()];
  return {
    ...withImageKeys(stack, root, context),
    meaning: request.meaning,
    fixedAddresses,
    closedNetworks: networks.closed,
    payloadSources,
    ...(secrets.absent?.length && { absentSecrets: secrets.absent }),
    obstacles: [...notes.obstacles],
  };
}

/** @throws StackFileError */
export function stackName(request: StackRequest, { root }: StackFiles): string {
  const name = request.name ?? root.get("name")?.text();
  if (name !== undefined) return name;
  throw new StackFileError(
    `${request.files[0]}: the stack has no name; pass a name as an argument, or add "name: NAME" at the top of the file`,
  );
}

/** Lists the services of the enabled profiles. @throws StackFileError when there is none */
export function wantedServices(request: StackRequest, { root, variables }: StackFiles): readonly [string, Field][] {
  const profiles = request.profiles ?? variables.get("COMPOSE_PROFILES")?.split(",") ?? [];
  const services = (root.get("services")?.entries() ?? []).filter(([, service]) => isWanted(service, profiles));
  if (services.length > 0) return services;
  throw new StackFileError(`${request.files[0]}: no services are defined; add at least one under "services:"`);
}

function inactiveNames(root: Field, active: readonly StackService[], names: StackNames): readonly string[] {
  const others = root
    .get("services")!
    .entries()
    .filter(([key]) => !active.some(({ name }) => name === key));
  return others.map(([key, service]) => names.ofService(key, service));
}

export function isWanted(service: Field, profiles: readonly string[]): boolean {
  const own = service.isMapping ? (service.get("profiles")?.texts("orOne") ?? []) : [];
  return own.length === 0 || profiles.includes("*") || own.some((profile) => profiles.includes(profile));
}

/** Leaves out dependencies on services that are not part of the stack, such as those of another profile. Docker ignores all of them. */
function withKnownDependencies(
  services: readonly StackService[],
  section: Field,
  notes: ComposeWarnings,
): StackService[] {
  const names = new Set(services.map(({ name }) => name));
  return services.map((service) => {
    const [known, unknown] = [true, false].map((is) =>
      service.dependsOn.filter((one) => names.has(one.service) === is),
    );
    for (const { service: other, isOptional } of unknown!) {
      if (isOptional) continue;
      const written = section.child(other);
      const [profile] = written?.isMapping ? (written.get("profiles")?.texts("orOne") ?? []) : [];
      const advice = profile === undefined ? "" : `: to deploy it, add --profile ${profile}`;
      notes.warn(`service ${service.name} depends on ${other}, which is not part of the stack${advice}`);
    }
    return { ...service, dependsOn: known! };
  });
}
