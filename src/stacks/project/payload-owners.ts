/** Gives secrets and configs the owners and modes of their files, as Compose does by mounting those. */
import { posix } from "node:path";
import type { ConfigReference, SecretReference } from "../../api/generated/docker/swarmkit/v1/types.js";
import type { FileOwner } from "../../api/generated/tswarm/v1/compose_projects.js";
import { SECRETS_FOLDER } from "../../model/process/process-rules.js";
import { isWithin } from "../../model/volumes/volume-directories.js";
import { containerOf } from "../../model/workload.js";
import { nameOf } from "../../rollout/plan/live-stack.js";
import type { PayloadSource, Stack, StackService } from "../../rollout/stack.js";
import { withContainer } from "../compose/meaning/changes.js";
import { pathName } from "./names.js";
import type { OwnerPlanner } from "./owners.js";
import type { FolderInput } from "./path-stores.js";

type Reference = SecretReference | ConfigReference;

/** @param stack as it was loaded @returns the change for each of its services */
export function planPayloadOwners(
  { services, payloadSources = [], absentSecrets = [] }: Stack,
  { checkout, facts, inPlace }: FolderInput,
  owners: OwnerPlanner,
): (service: StackService) => StackService {
  const found = payloadSources.flatMap((source) => {
    const users = services.flatMap((service) => targetsOf(source, service).map((target) => ({ service, target })));
    const key = `${source.kind}-${source.name}`;
    const withOwner = ([owner]: readonly FileOwner[]) =>
      owner ? { source, uid: String(owner.uid), gid: String(owner.gid), mode: owner.mode } : [];
    if (source.kind === "secret" && absentSecrets.some(({ name }) => name === source.name))
      return withOwner(owners.recordedFor(key));
    const entry = checkout.entry(checkout.real(source.path));
    if (users.length === 0 || entry?.kind !== "file") return [];
    const name = pathName(source.path, checkout);
    if (inPlace && !isWithin(checkout.real(source.path), checkout.directory))
      owners.lines.push([name, `is copied into a ${source.kind}, so changes take effect only with "tsctl up"`]);
    const own = owners.find({
      name,
      key,
      entries: [entry],
      isDeployed: users.some(({ service, target }) => {
        const live = containerOf(facts.live.get(nameOf(service))?.task)?.[`${source.kind}s`];
        return live?.some((one) => targetOf(one) === target);
      }),
      source: users.map(({ service, target }) => inPlace?.sourceOf?.(service.name, target)).find(Boolean),
    });
    return withOwner(own);
  });
  return (service) => {
    const container = containerOf(service.spec.task);
    if (!container || found.length === 0) return service;
    const owned = <One extends Reference>(one: One): One => {
      const { source, ...owner } = found.find(({ source }) => refersTo(one, source, service)) ?? {};
      if (!source || one.target?.$case !== "file") return one;
      return { ...one, target: { $case: "file", value: { ...one.target.value, ...owner } } };
    };
    return withContainer(service, { secrets: container.secrets.map(owned), configs: container.configs.map(owned) });
  };
}

/** Lists the paths at which a service has a secret or config without an owner or a mode of its own. */
function targetsOf(source: PayloadSource, service: StackService): string[] {
  const { secrets = [], configs = [] } = containerOf(service.spec.task) ?? {};
  return [...secrets, ...configs].filter((one) => refersTo(one, source, service)).map(targetOf);
}

function refersTo(one: Reference, { kind, name, exceptions }: PayloadSource, service: StackService): boolean {
  const isSame =
    "secretName" in one ? kind === "secret" && one.secretName === name : kind === "config" && one.configName === name;
  return isSame && !exceptions.includes(service.name);
}

function targetOf(one: Reference): string {
  return posix.resolve(
    "secretName" in one ? SECRETS_FOLDER : "/",
    one.target?.$case === "file" ? one.target.value.name : "",
  );
}
