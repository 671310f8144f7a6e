/** Tasks get their addresses from the cluster. A fixed one is an obstacle only if something relies on it. */
import { isLanNetwork } from "../../../model/network/lan-networks.js";
import { containerOf } from "../../../model/workload.js";
import type { FixedAddress, Stack } from "../../../rollout/stack.js";
import type { StackContext } from "../container.js";
import type { Field } from "../field.js";

/** A text that containers can read. */
export interface Readable {
  readonly where: string;
  readonly data: Uint8Array;
}

/**
 * Refuses the fixed addresses that the stack's settings rely on, or hosts outside of it.
 * @returns the others
 */
export function checkFixedAddresses(stack: Stack, section: Field, { networks, notes }: StackContext): FixedAddress[] {
  return stack.services.flatMap(({ name: service }) => {
    const attachments = section.child(service)!.get("networks");
    return (attachments?.isMapping ? attachments.entries() : []).flatMap(([key, options]) =>
      ["ipv4_address", "ipv6_address"].flatMap((kind) => {
        const address = options.textOf(kind);
        if (address === "") return [];
        const fixed = {
          service,
          address,
          refusal: options.get(kind)!.error("a task cannot have a fixed IP address").message,
        };
        const network = stack.networks.find((one) => one.annotations?.name === networks.nameOfUsed(key, options));
        const [message] =
          network && !isLanNetwork(network)
            ? relianceOn([fixed], contentsOf(stack))
            : [
                `${fixed.refusal}, but others on network ${key} may rely on this one; remove the address, and let them connect by name or through a published port`,
              ];
        if (message === undefined) return fixed;
        notes.refuse({ message });
        return [];
      }),
    );
  });
}

/** Returns an obstacle for each address that occurs in one of the texts. */
export function relianceOn(addresses: readonly FixedAddress[], contents: readonly Readable[]): string[] {
  return addresses.flatMap(({ service, address, refusal }) => {
    const user = mentionOf(address, contents);
    if (!user) return [];
    const edit = user.where.endsWith(".dns")
      ? 'remove the address from "dns:" of each service'
      : `replace the address there with the name ${service}`;
    return `${refusal}, but ${user.where} contains ${address}; ${edit}`;
  });
}

/** Finds the first text that has an address or a subnet. */
export function mentionOf(address: string, contents: readonly Readable[]): Readable | undefined {
  const digit = address.includes(":") ? "[\\da-f]" : "\\d";
  const whole = new RegExp(`(?<!${digit})${address.replace(/\W/g, "\\$&")}(?!${digit})`, "i");
  return contents.find(({ data }) => whole.test(Buffer.from(data).toString("latin1")));
}

export function contentsOf({ services, secrets, configs }: Stack): readonly Readable[] {
  const ofServices = services.flatMap(({ name, spec }) => {
    const { env, command, args, hosts, dnsConfig, healthcheck, labels } = containerOf(spec.task) ?? {};
    return Object.entries({
      environment: env,
      entrypoint: command,
      command: args,
      extra_hosts: hosts,
      dns: dnsConfig,
      healthcheck,
      labels: [labels, spec.annotations?.labels],
      logging: spec.task?.logDriver,
    }).map(([key, value]) => ({ where: `${name}.${key}`, data: Buffer.from(JSON.stringify(value ?? "")) }));
  });
  return [
    ...ofServices,
    ...[...secrets, ...configs].map(({ annotations, data }) => ({ where: annotations!.name, data })),
  ];
}
