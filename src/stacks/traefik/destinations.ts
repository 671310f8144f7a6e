/** Finds where a router of Traefik sends requests, and the service whose labels get its route. */
import { isIP } from "node:net";
import { getOrAdd } from "../../async/get-or-add.js";
import { REQUEST_HEADER_PREFIX } from "../../model/ingress/http-settings.js";
import {
  findParts,
  type Part,
  readBoolean,
  type Source,
  TEMPLATE_OPTION,
  type TraefikConfig,
} from "../../model/traefik/config.js";
import { policyName } from "../../model/traefik/middlewares.js";
import type { Input, Subject } from "./sources.js";

export interface Destination {
  /** Undefined for a router of a file whose service is not known. */
  readonly owner: Source | undefined;
  /** Empty if that is not known. */
  readonly keys: ReadonlyMap<string, string>;
  /** Why the route stays closed. */
  readonly faults: readonly string[];
  readonly missing: readonly string[];
  readonly remarks: readonly string[];
}

const SERVICE_KEYS =
  /^loadbalancer\.(?:server\.(?:port|scheme|url)|servers\[0\]\.url|serverstransport|(?:healthcheck|responseforwarding)\..*|sticky(?:\..*)?)$/;
const SERVER_URL = /^(\w+):\/\/([^:/]+)(?::(\w+))?\/?$/;

export class Destinations {
  readonly #config: TraefikConfig;
  readonly #input: Input;
  readonly #servicesBySource = new Map<Source, Part[]>();
  readonly #carriers = new Map<string, Subject>();
  /** The names of the transports that accept any certificate; "" is the default one. */
  readonly #unverified = new Set<string>();

  constructor(config: TraefikConfig, input: Input) {
    this.#config = config;
    this.#input = input;
    for (const [id, parts] of config.parts) {
      if (!id.startsWith("http.services ")) continue;
      for (const part of parts.filter(({ source }) => !source.isFile))
        getOrAdd(this.#servicesBySource, part.source, () => []).push(part);
    }
    for (const [key, value] of input.sources.flatMap(({ pairs, startup }) => [...pairs, ...startup])) {
      const found = /^(?:http\.serverstransports\.([^.]+)|serverstransport)\.insecureskipverify$/i.exec(key);
      if (found && readBoolean(value)) this.#unverified.add(found[1]?.toLowerCase() ?? "");
    }
  }

  /** Services without tasks, which only carry the labels for the routers of Traefik's files. */
  get carriers(): readonly Subject[] {
    return [...this.#carriers.values()];
  }

  /** Traefik drops a router that names none of the several services in its labels. */
  isAmbiguous({ source, options }: Part): boolean {
    return !options.has("service") && (this.#servicesBySource.get(source)?.length ?? 0) > 1;
  }

  of(router: Part): Destination {
    const { source } = router;
    const reference = router.options.get("service");
    const found =
      reference === undefined
        ? (this.#servicesBySource.get(source) ?? [])
        : findParts(this.#config, "http.services", reference, source.isFile);
    const own = found.filter((part) => part.source === source);
    const [service, ...more] = own.length > 0 ? own : found;
    const owner = [service?.source, source].find((one) => one && !one.isFile);
    if (service && more.length === 0) return this.#toService(service, owner);
    const carrier = reference === "noop@internal" && !owner ? this.#carrier(router) : undefined;
    return { owner: owner ?? carrier, keys: new Map(), faults: [], missing: [], remarks: [] };
  }

  #carrier({ name }: Part): Source {
    const full = `route-${policyName(this.#input.variables.named(name))
      .toLowerCase()
      .slice(0, 30)
      .replace(/[-_]+$/, "")}`;
    return getOrAdd(this.#carriers, full, () => {
      const live = this.#input.isCompose ? undefined : this.#input.subjects.find((one) => one.source.name === full);
      const source = { name: full, isFile: false, pairs: [], startup: [] };
      return { source, hasRoutes: live?.hasRoutes ?? false, isList: false, isNew: !live };
    }).source;
  }

  #toService(service: Part, owner: Source | undefined): Destination {
    const { variables, sources, serviceAt } = this.#input;
    const option = (key: string) => service.options.get(`loadbalancer.${key}`);
    const url = option("server.url") ?? option("servers[0].url");
    const [, urlScheme, host = "", urlPort] = SERVER_URL.exec(url ?? "") ?? [];
    // Traefik reaches the tasks of a service by its name, which the nodes cannot resolve.
    const name = serviceAt(host.replace(/^tasks\./, "")) ?? host;
    const named = owner ? undefined : sources.find((one) => !one.isFile && one.name === name);
    const scheme = urlScheme ?? option("server.scheme") ?? "http";
    const port = named ? (urlPort ?? (scheme === "https" ? "443" : "80")) : option("server.port");
    const keys = new Map<string, string>();
    const hasOwnHost = host !== "" && readBoolean(option("passhostheader") ?? "") === false;
    if (hasOwnHost) keys.set(`${REQUEST_HEADER_PREFIX}host`, urlPort ? `${host}:${urlPort}` : host);
    const missing = [...service.options]
      .filter(([key, value]) => !(key === "loadbalancer.passhostheader" && (hasOwnHost || readBoolean(value))))
      .filter(([key]) => !SERVICE_KEYS.test(key) && key !== TEMPLATE_OPTION)
      .map(([key]) => `${key.split(".", 2).join(".")} has no equivalent`);
    const remarks: string[] = [];
    if (url !== undefined && !named) {
      keys.set("upstream", url);
      const transport = option("serverstransport")?.toLowerCase().replace(/@.*/s, "") ?? "";
      if (scheme === "https" && this.#unverified.has(transport)) keys.set("upstream-verify", "false");
      else if (scheme === "https" && isIP(host))
        missing.push(
          `the certificate of ${host} cannot be checked; write a host name instead of the address, or set upstream-verify=false`,
        );
      if (host.endsWith(".docker.internal")) missing.push(`the nodes cannot resolve ${host}; write an IP address`);
      else if (/^[\w-]+$/.test(variables.shown(host)))
        remarks.push(
          `each node must resolve ${host}; if that name is a service, move the labels to that service, and give them a port`,
        );
    } else if (port !== undefined && ["http", "h2c", "https"].includes(scheme)) {
      keys.set("port", port);
      if (scheme !== "http") keys.set("protocol", scheme);
    }
    const has = (key: string) => [...service.options.keys()].some((one) => one.startsWith(`loadbalancer.${key}`));
    if (has("healthcheck"))
      remarks.push("the HTTPS proxy relies on the health check of the service instead of loadbalancer.healthcheck");
    if (has("sticky"))
      remarks.push(
        "the HTTPS proxy sets no sticky cookie; to keep a client with one task, use --load-balancer-algorithm source-hash",
      );
    if (has("serverstransport")) remarks.push("its serversTransport is left out, apart from insecureSkipVerify");
    const faults = service.options.has(TEMPLATE_OPTION) ? [`its service ${service.name} has a Go template`] : [];
    return { owner: owner ?? named ?? this.#carrier(service), keys, faults, missing, remarks };
  }
}
