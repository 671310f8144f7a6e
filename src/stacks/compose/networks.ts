/** Reads networks: the objects themselves, and on which of them services are. */

import { Network } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { type NetworkSpec, NetworkSpec as NetworkSpecCodec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import {
  IPAMConfig_AddressFamily as Family,
  type NetworkAttachmentConfig,
} from "../../api/generated/docker/swarmkit/v1/types.js";
import { getOrAdd } from "../../async/get-or-add.js";
import { encryptionProblem } from "../../model/encryption/network-encryption.js";
import { sameAddressesWarning } from "../../model/network/lan-networks.js";
import { compareBytes } from "../../model/text/format.js";
import { isolatedNetwork } from "../../rollout/stack.js";
import type { Field } from "./field.js";
import { ATTACHMENT, checkKeys, IPAM, NETWORK, SUBNET } from "./keys.js";
import { asOverlay } from "./meaning/bridge.js";
import { externalName, type StackNames } from "./names.js";
import type { ComposeWarnings } from "./warnings.js";

const DEFAULT = "default";
const OVERLAY = "overlay";
/** The predefined node-local networks, which do not support aliases. */
const NODE_LOCAL_NETWORKS = ["host", "bridge", "none"];

export type NetworkMode = "host" | "none";

/** The networks of a stack. */
export class Networks {
  readonly #section: Field | undefined;
  readonly #names: StackNames;
  readonly #notes: ComposeWarnings;
  /** The keys of the stack's own networks that services use. */
  readonly #used = new Set<string>();
  /** The keys of the internal networks that stand for `network_mode: none`. Every node can run those, also one of Docker's. */
  readonly #isolated: string[] = [];
  /** The names that the files give, by those in the cluster. */
  readonly #written = new Map<string, string>();
  /** The pairs SERVICE/NETWORK in which the network does not get the service's name as an alias. */
  readonly #unnamed = new Set<string>();
  /** The names of those that services use and that exist already. */
  readonly external = new Set<string>();

  constructor(section: Field | undefined, names: StackNames, notes: ComposeWarnings) {
    this.#section = section;
    this.#names = names;
    this.#notes = notes;
  }

  /** Reads the networks of a service, sorted as Docker sends them: by name. A service without any is on the default one. */
  readAttachments(field: Field | undefined, service: string): NetworkAttachmentConfig[] {
    const attachments = this.#namesIn(field).map(([key, own]) => {
      const options = field?.isMapping && !own?.isNull ? own : undefined;
      if (options) checkKeys(options, ATTACHMENT, this.#notes, service, "networks.");
      const target = this.nameOfUsed(key, own);
      const aliases = options?.get("aliases")?.texts("orOne") ?? [];
      const isLocal = NODE_LOCAL_NETWORKS.includes(target);
      if (isLocal && aliases.length > 0) {
        this.#notes.warn(
          `service ${service}: aliases have no effect, because network ${target} has no service discovery`,
        );
      }
      const isNamed = options?.get("use_service_name_alias")?.flag() ?? true;
      if (!isNamed && !isLocal) this.#unnamed.add(`${service}/${target}`);
      return {
        target,
        aliases: isLocal ? [] : [...aliases, ...(isNamed ? [service] : [])],
        addresses: [],
        driverAttachmentOpts: options?.get("driver_opts")?.labels() ?? {},
      };
    });
    return attachments.sort((a, b) => compareBytes(a.target, b.target));
  }

  /** Returns whether a service that was read has `use_service_name_alias: false` on a network. */
  isUnnamed(service: string, network: string): boolean {
    return this.#unnamed.has(`${service}/${network}`);
  }

  /** Returns the only network of a service with a `network_mode`. A task without any network would have outbound access. */
  attachmentOfMode(mode: NetworkMode, service: string): NetworkAttachmentConfig {
    if (mode === "host") this.external.add(mode);
    else this.#isolated.push(isolatedNetwork(service));
    const target = mode === "host" ? mode : this.#nameOf(isolatedNetwork(service), undefined);
    return { target, aliases: [], addresses: [], driverAttachmentOpts: {} };
  }

  /** The stack's own internal networks that services use, with their names as ids. */
  get internal(): readonly Network[] {
    return (this.#section?.entries() ?? [])
      .filter(([key, field]) => this.#used.has(key) && field.get("internal")?.flag())
      .map(([key, field]) => Network.fromPartial({ id: this.#nameOf(key, field), spec: { internal: true } }));
  }

  /** The names of the stack's own networks that must not become attachable. */
  get closed(): readonly string[] {
    const refused = (this.#section?.entries() ?? []).filter(
      ([key, field]) => this.#used.has(key) && field.get("attachable")?.flag() === false,
    );
    const isolated = this.#isolated.map((key) => this.#nameOf(key, undefined));
    return [...refused.map(([key, field]) => this.#nameOf(key, field)), ...isolated];
  }

  /** Returns the stack's own networks that services use, in the order of the files. */
  readUsed(): NetworkSpec[] {
    const described = (this.#section?.entries() ?? []).filter(([key]) => this.#used.has(key));
    const isDefaultDescribed = described.some(([key]) => key === DEFAULT);
    const byDefault = this.#used.has(DEFAULT) && !isDefaultDescribed ? [this.#spec(DEFAULT, undefined)] : [];
    const isolated = this.#isolated.map((key) => ({ ...this.#spec(key, undefined), internal: true }));
    return [...byDefault, ...described.map(([key, field]) => this.#spec(key, field)), ...isolated];
  }

  /** Returns the name that a network has under Compose. */
  writtenName(name: string): string {
    return this.#written.get(name) ?? name;
  }

  /** Returns whether all networks of a service are internal. */
  areInternal(field: Field | undefined): boolean {
    return this.#namesIn(field).every(([key]) => this.#section?.get(key)?.get("internal")?.flag());
  }

  #namesIn(field: Field | undefined): [key: string, own: Field | undefined][] {
    const names: ReadonlyMap<string, Field | undefined> = field?.isMapping
      ? new Map(field.entries())
      : new Map(field?.list("orOne").map((one) => [one.text(), one]));
    return names.size > 0 ? [...names] : [[DEFAULT, undefined]];
  }

  /** Returns the name in the cluster of a network that a service is on. */
  nameOfUsed(key: string, field: Field | undefined): string {
    const found = this.#section?.child(key);
    if (key === "") throw field!.wrong("is not a valid network name");
    if (!found && key !== DEFAULT) {
      throw field!.error(`network ${key} is not defined; add "${key}:" under the top-level key "networks:"`);
    }
    const written = found && externalName(found, key);
    const external = written && this.#fit(written, found);
    if (external !== undefined) this.external.add(external);
    else this.#used.add(key);
    return external ?? this.#nameOf(key, found);
  }

  #nameOf(key: string, field: Field | undefined): string {
    return this.#fit(field?.get("name")?.text() || this.#names.of(key), field);
  }

  #fit(written: string, field: Field | undefined): string {
    const name = this.#names.fit(written);
    const first = getOrAdd(this.#written, name, () => written);
    if (field && first !== written)
      throw field.error(
        `${first} and ${written} count as the same name in a cluster, where characters such as a dot are replaced by a hyphen; rename one of them`,
      );
    return name;
  }

  #spec(key: string, field: Field | undefined): NetworkSpec {
    if (field) checkKeys(field, NETWORK, this.#notes, key, "networks.");
    const driver = field?.get("driver")?.text() || OVERLAY;
    const options = field?.get("driver_opts");
    const problem = encryptionProblem(options?.labels());
    if (problem !== undefined) throw options!.error(problem);
    const ipam = this.#ipam(field?.get("ipam"), key);
    const spec = NetworkSpecCodec.fromPartial({
      annotations: { name: this.#nameOf(key, field), labels: this.#names.labels(field?.get("labels")?.labels()) },
      driverConfig: { name: driver === DEFAULT ? OVERLAY : driver, options: options?.labels() ?? {} },
      attachable: field?.get("attachable")?.flag() ?? false,
      internal: field?.get("internal")?.flag() ?? false,
      // Docker's own files have no key for IPv6: a subnet says it.
      ipv6Enabled:
        field?.get("enable_ipv6")?.flag() ?? ipam?.configs.some(({ family }) => family === Family.IPV6) ?? false,
      ipam,
    });
    const warning = sameAddressesWarning(spec);
    if (warning) this.#notes.warn(warning);
    return this.#names.meaning && field ? asOverlay(spec, key, field, this.#notes) : spec;
  }

  #ipam(field: Field | undefined, key: string): NetworkSpec["ipam"] {
    if (!field) return undefined;
    checkKeys(field, IPAM, this.#notes, key, "networks.ipam.");
    const driver = field.get("driver")?.text() ?? "";
    const options = field.get("options")?.labels() ?? {};
    return {
      driver: driver === "" && Object.keys(options).length === 0 ? undefined : { name: driver, options },
      configs: (field.get("config")?.list() ?? []).map((one) => {
        checkKeys(one, SUBNET, this.#notes, key, "networks.ipam.config.");
        const subnet = one.get("subnet")?.text() ?? "";
        return {
          family: subnet.includes(":") ? Family.IPV6 : Family.IPV4,
          subnet,
          range: one.get("ip_range")?.text() ?? "",
          gateway: one.get("gateway")?.text() ?? "",
          reserved: one.get("aux_addresses")?.labels() ?? {},
        };
      }),
    };
  }
}
