/** Gives hosts behind 1:1 NAT the addresses of their routers, which only the user knows. Pure. */
import { about, type Finding, type Phrase, say } from "../../model/findings/finding.js";
import { ipv4Of } from "../../model/network/nat.js";
import { familyOf } from "./addresses.js";
import type { HostFacts } from "./observe.js";

export interface TranslatedHosts {
  /** A host that was given an address has no other one of IPv4. */
  readonly hosts: readonly HostFacts[];
  /** The values of --advertise-addr that are for all hosts. */
  readonly advertise: readonly string[];
  readonly problems: readonly Finding[];
}

/** @param values those of --advertise-addr: HOST=ADDRESS counts, and so does the address of a login that its host lacks */
export function translateHosts(observed: readonly HostFacts[], values: readonly string[]): TranslatedHosts {
  const hosts = [...observed];
  const advertise: string[] = [];
  const problems: Finding[] = [];
  const { error } = about("--advertise-addr");
  for (const value of new Set(values)) {
    const [name = "", address = name] = value.split("=");
    const [host, twin] = observed.filter((one) => namesOf(one).includes(name));
    const own = host?.addresses.find((one) => one.address === address);
    const device = host?.routes.find(({ range }) => range.family === 4 && range.length === 0)?.device;
    const refuse = (code: string, found: Phrase) => problems.push(error(code, say`${value}: ${found}`));
    if (name === value && (!host || own || !ipv4Of(value))) advertise.push(value);
    else if (!host)
      refuse(
        "no-host",
        say`${name} is not among the hosts on the command line; before the =, write one of the hosts that you gave to setup`,
      );
    else if (twin)
      refuse(
        "shared",
        say`${host.label} and ${twin.label} cannot share an address; each host needs its own public address`,
      );
    else if (!hosts.includes(host)) refuse("twice", say`${host.label} was given another address already`);
    else if (!own && !device)
      refuse(
        "no-route",
        say`${host.label} does not have this address on any interface; the address cannot be a NAT address either, because the host has no default route for IPv4; name one of the host's own addresses, or add the default route`,
      );
    else {
      const ipv6 = host.addresses.filter((one) => familyOf(one.address) === 6);
      const named = { ...(own ?? { device: device!, address, isTranslated: true }), isNamed: true };
      hosts[hosts.indexOf(host)] = { ...host, addresses: [named, ...ipv6] };
    }
  }
  return { hosts, advertise, problems };
}

function namesOf({ label, hostname }: HostFacts): readonly string[] {
  return [label, label.replace(/^.*@|:\d+$/g, ""), hostname];
}
