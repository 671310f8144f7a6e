/** Gives services the names that their containers have under Compose. */
import type { StackService } from "../../../rollout/stack.js";
import type { StackContext } from "../container.js";
import type { Field } from "../field.js";
import { withTask } from "./changes.js";

export interface Link {
  readonly service: string;
  readonly alias: string;
  readonly field: Field;
}

export function readLinks(links: Field | undefined): readonly Link[] {
  return (links?.list("orOne") ?? []).map((field) => {
    const [service = "", alias = service] = field.text().split(":");
    return { service, alias, field };
  });
}

/** @param section the services in the file */
export function withAliases(services: readonly StackService[], section: Field, context: StackContext): StackService[] {
  const { names, networks, notes } = context;
  const members = services.flatMap(({ name, spec }) => {
    const container = section.child(name)!.textOf("container_name") || `${names.stack}-${name}-1`;
    // The resolver tells the services of a stack by this name.
    const short = spec.annotations!.name.slice(names.of("").length);
    return spec.task!.networks.flatMap(({ target, aliases }) => {
      if (networks.isUnnamed(name, target)) return { name, target, aliases: new Set([...aliases, container]) };
      return aliases.length > 0 ? { name, target, aliases: new Set([...aliases, short || name, container]) } : [];
    });
  });
  for (const { name, spec } of services) {
    const near = members.filter((one) => spec.task!.networks.some(({ target }) => target === one.target));
    for (const { service, alias, field } of readLinks(section.child(name)!.get("links"))) {
      const rivalFor = (wanted: string) => near.find((one) => one.name !== service && one.aliases.has(wanted));
      const rival = rivalFor(alias);
      const numbered = [`${service}-1`, `${names.stack}-${service}-1`].filter((one) => !rivalFor(one));
      if (rival && alias !== service) {
        notes.refuse(
          field.error(
            `the link alias ${alias} is already a name of service ${rival.name}; in a cluster, an alias applies to the whole network, so the two would clash; choose another alias`,
          ),
        );
        continue;
      }
      for (const { aliases } of near.filter((one) => one.name === service)) {
        for (const one of [alias, ...numbered]) aliases.add(one);
      }
    }
  }
  return services.map((service) =>
    withTask(service, {
      networks: service.spec.task!.networks.map((network) => {
        const own = members.find(({ name, target }) => name === service.name && target === network.target);
        const aliases = [...(own?.aliases ?? [])];
        // The resolver answers NAME.NETWORK by itself, but only with the network's name in the cluster.
        const written = networks.writtenName(network.target);
        const qualified = written === network.target ? [] : aliases.map((alias) => `${alias}.${written}`);
        return { ...network, aliases: [...aliases, ...qualified] };
      }),
    }),
  );
}
