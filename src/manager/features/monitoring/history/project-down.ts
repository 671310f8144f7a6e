/** Keeps the releases of a project through `down`, which removes its services and networks. */
import type { ServiceSpec } from "../../../../api/generated/docker/swarmkit/v1/specs.js";
import type { NetworkAttachmentConfig } from "../../../../api/generated/docker/swarmkit/v1/types.js";
import type { ProjectDown, Release } from "../../../../api/generated/tswarm/v1/releases.js";
import { keptReleases } from "../../../../model/stacks/releases.js";
import { readWorkload } from "../../../../model/workload.js";
import { nameKey, type StoreReader } from "../../../../store/tables.js";
import { releasedSpecs } from "./release-needs.js";
import { servicesOf } from "./release-records.js";

/** Records what a later deployment or rollback cannot find out any more. @param releases oldest first, at least one */
export function describeDown(read: StoreReader, releases: readonly Release[]): ProjectDown {
  // An interrupted `down` may have removed some services already.
  const { stack, down: earlier } = releases.at(-1)!;
  const secrets = servicesOf(read, stack).flatMap(({ spec }) => readWorkload(spec?.task).settings.secrets);
  const networks = keptReleases(releases)
    .flatMap((release) => releasedSpecs(read, release))
    .flatMap(({ spec }) => [...(spec.task?.networks ?? []), ...spec.networks])
    .flatMap(({ target }) => read.get("network", target) ?? []);
  const names = Object.fromEntries(networks.map(({ id, spec }) => [id, spec?.annotations?.name ?? ""]));
  return {
    secretIds: [...new Set([...(earlier?.secretIds ?? []), ...secrets.map(({ secretId }) => secretId)])],
    networkNames: { ...earlier?.networkNames, ...names },
  };
}

/** Gives a released service the networks that have taken the place of those that `down` has removed. */
export function withPresentNetworks(read: StoreReader, spec: ServiceSpec, releases: readonly Release[]): ServiceSpec {
  if (!releases.some(({ down }) => down)) return spec;
  const present = (one: NetworkAttachmentConfig): NetworkAttachmentConfig => {
    const name = releases.map(({ down }) => down?.networkNames[one.target]).find(Boolean);
    const successor = name && !read.get("network", one.target) && read.find("network", "name", nameKey(name))[0];
    return successor ? { ...one, target: successor.id } : one;
  };
  const task = spec.task && { ...spec.task, networks: spec.task.networks.map(present) };
  return { ...spec, task, networks: spec.networks.map(present) };
}
