/** Finds where Traefik takes the requests of a router: its entry points, with the addresses and ports on which a node has them. */
import { getOrAdd } from "../../async/get-or-add.js";
import { rangeOf } from "../../model/network/address.js";
import { isEveryAddress } from "../../model/ports/host-address.js";
import { PROTOCOLS } from "../../model/ports/ports.js";
import { PUBLISH_LABEL, readRestriction } from "../../model/ports/publish-label.js";
import {
  hasTls,
  listOf,
  type Options,
  type Part,
  readBoolean,
  readConfig,
  type Source,
  type TraefikConfig,
  usualKind,
} from "../../model/traefik/config.js";

/** What the user says about Traefik, where its settings do not. */
export interface Assumptions {
  /** Settings that were not found keep nobody out. */
  readonly isPublic: boolean;
  /** The entry points whose routers are for everybody, whatever their ports. */
  readonly publicEntryPoints: readonly string[];
}

/** One entry point, for HTTP or for HTTPS. Only routers with the same `id` compete for a request. */
export interface Listener {
  readonly id: string;
  readonly isPlain: boolean;
  /** Undefined for all addresses of a node. */
  readonly addresses: readonly string[] | undefined;
  /** Why a route, which answers on the ports 80 and 443, may have more clients. */
  readonly fault: string | undefined;
  readonly options: Options;
}

interface EntryPoint {
  readonly name: string;
  readonly options: Options;
  /** Where a node has it. The address is empty for all. */
  readonly sockets: readonly { readonly address: string; readonly port: number }[];
}

const PRIVATE_NAME = /internal|private|vpn|tailscale|wireguard|(?<![a-z])(?:lan|local|int)(?![a-z])/;
const PUBLIC_NAME = /https|secure|ext|public|wan|internet|tunnel|cloudflare/;
const NAME_IT = "if the entry point is public, name it with --public-entry-point";

export class EntryPoints {
  /** What is not known about Traefik, unless the user has accepted that. */
  readonly doubt: string | undefined;
  /** The public entry points that Traefik does not have. */
  readonly unknownNames: readonly string[];
  /** Those of each instance of Traefik. */
  readonly #instances: readonly (readonly EntryPoint[])[];
  readonly #proxies: readonly Source[];
  readonly #public: readonly string[];
  /** The names of the entry points of which any may be the one that the internet reaches. */
  readonly #rivals: readonly string[];
  readonly #listeners = new Map<string, readonly Listener[]>();

  constructor(sources: readonly Source[], { routers }: TraefikConfig, assumptions: Assumptions) {
    this.#public = assumptions.publicEntryPoints.map((name) => name.toLowerCase());
    this.#proxies = sources.filter(({ proxy }) => proxy);
    const defining = sources.flatMap((source) => {
      const { entryPoints } = readConfig([{ ...source, pairs: [] }]);
      const all = [...entryPoints].filter(([, options]) => options.has("address"));
      return all.length > 0 ? { source, all } : [];
    });
    const idle = this.#proxies.filter((proxy) => !defining.some(({ source }) => source === proxy));
    const [reader, ...others] = idle.length > 0 ? idle : this.#proxies;
    const runnerOf = (source: Source) => (!source.isFile ? source : others.length === 0 ? reader : undefined);
    this.#instances = defining.map(({ source, all }) =>
      all.map(([name, options]) => ({ name, options, sockets: socketsOf(options, runnerOf(source)) })),
    );
    const lacksFile = this.#proxies.some(({ proxy }) => proxy?.readsFile) && !defining.some((one) => one.source.isFile);
    // Its routers and its default TLS options apply to all services.
    const lacksRules =
      sources.some(({ startup }) => startup.some(([key]) => /^providers\.file\./i.test(key))) &&
      !sources.some(({ isFile, pairs, startup }) => isFile && (pairs.length > 0 || startup.length === 0));
    const known = new Set(this.#instances.flat().map(({ name }) => name));
    this.unknownNames = this.#public.filter((name) => known.size > 0 && !known.has(name));
    if (assumptions.isPublic) this.doubt = undefined;
    else if (defining.length === 0 || lacksFile) this.doubt = "Traefik's own settings were not found";
    else if (lacksRules) this.doubt = "the files of Traefik's file provider were not found";
    else if (defining.some(({ source }) => !runnerOf(source)?.proxy?.ports))
      this.doubt = "the ports that Traefik's own service publishes were not found";
    const named = routers.filter(({ options }) => !options.get("service")?.endsWith("@internal")).flatMap(namesOf);
    this.#rivals = this.#public.length > 0 ? [] : rivalsOf(this.#instances.flat(), new Set(named));
  }

  /** Lists the listeners of a router. It has one with a fault only if it has no other. */
  of(router: Part): readonly Listener[] {
    const names = namesOf(router);
    const isTls = hasTls(router.options, "tls");
    return getOrAdd(this.#listeners, `${isTls} ${names}`, () => {
      const all =
        this.#instances.length === 0
          ? this.#usual(names, isTls)
          : this.#instances.flatMap((instance) => chosen(instance, names).map((one) => this.#at(one, isTls)));
      const good = all.filter(({ fault }) => !fault);
      if (good.length > 0) return good;
      const fault = `its entry point ${names} is not defined in Traefik's configuration`;
      // That for HTTPS usually follows that for HTTP, and its fault says more.
      return [all.at(-1) ?? { id: "", isPlain: false, addresses: undefined, fault, options: new Map() }];
    });
  }

  /** Without Traefik's settings, only the usual names tell what an entry point is for. */
  #usual(names: readonly string[], isTls: boolean): readonly Listener[] {
    return (names.length > 0 ? names : ["https", "http"]).map((name) => {
      const kind = usualKind(name);
      const isPlain = kind !== "https" && !isTls && (kind === "http" || !PUBLIC_NAME.test(name));
      const port = kind === undefined ? 0 : isPlain ? 80 : 443;
      const published = this.#proxies.map((proxy) => publishedBy(proxy)?.filter((one) => one.port === port));
      const sockets = published.find((some) => some !== undefined) ?? [{ address: "", port }];
      const listener = this.#at({ name, options: new Map(), sockets }, !isPlain);
      return kind && !listener.fault ? { ...listener, id: String(isPlain) } : listener;
    });
  }

  #at({ name, options, sockets }: EntryPoint, isTls: boolean): Listener {
    const isPlain = !isTls && !hasTls(options, "http.tls");
    const [scheme, port] = isPlain ? ["plain HTTP", 80] : ["HTTPS", 443];
    // No client asks for HTTPS on port 80.
    const isPublic = this.#public.includes(name) && (isPlain || !sockets.some((one) => one.port === 80));
    const fitting = sockets.filter((one) => isPublic || one.port === port);
    const some = [...new Set((fitting.length > 0 ? fitting : sockets).map(({ address }) => address))].sort();
    const addresses = some.length === 0 || some.includes("") ? undefined : some;
    let fault: string | undefined;
    const odd = addresses?.find((address) => !rangeOf(address));
    if (odd !== undefined) fault = `its entry point ${name} is on ${odd}, which is no IP address`;
    else if (isPublic) fault = undefined;
    else if (fitting.length === 0 && isPlain && sockets.some((one) => one.port === 443))
      fault = `neither the router nor its entry point ${name} has the option tls, so Traefik does not serve it by HTTPS`;
    else if (fitting.length === 0)
      fault = `its entry point ${name} may not be public, since it is not published for ${scheme} on port ${port}; ${NAME_IT}`;
    else if (!addresses && this.#rivals.length > 0)
      fault = `it is not known which of the entry points ${this.#rivals.join(", ")} are open to the internet; name the public ones with --public-entry-point`;
    else if (!addresses && (this.#public.length > 0 || PRIVATE_NAME.test(name)))
      fault = `its entry point ${name} may not be public; ${NAME_IT}`;
    return {
      id: `${name} ${scheme} ${addresses}`,
      isPlain: isPlain && !fault,
      addresses: odd ? undefined : addresses,
      fault,
      options,
    };
  }
}

function namesOf({ options }: Part): readonly string[] {
  return listOf(options.get("entrypoints")?.toLowerCase());
}

/** A router that names no entry point has the default ones, or else all but that of Traefik's API. */
function chosen(all: readonly EntryPoint[], names: readonly string[]): readonly EntryPoint[] {
  if (names.length > 0) return all.filter(({ name }) => names.includes(name));
  const defaults = all.filter(({ options }) => readBoolean(options.get("asdefault") ?? "false") !== false);
  return defaults.length > 0 ? defaults : all.filter(({ name }) => name !== "traefik");
}

/** A router in front of the node may send the internet's port 443 to another port, and leave the node's own to the private network. */
function rivalsOf(all: readonly EntryPoint[], named: ReadonlySet<string>): readonly string[] {
  const on = (port: number) => all.filter(({ sockets }) => sockets.some((one) => one.port === port && !one.address));
  const plain = on(80);
  const secure = on(443);
  const others = all.filter(({ name, options, sockets }) => {
    const isForWeb = named.has(name) || PUBLIC_NAME.test(name) || hasTls(options, "http.tls");
    const isElsewhere = !sockets.some(({ port }) => port === 80 || port === 443);
    return isForWeb && isElsewhere && !PRIVATE_NAME.test(name) && !options.get("address")?.endsWith("/udp");
  });
  const names = (some: readonly EntryPoint[]) => [...new Set(some.map(({ name }) => name))];
  const isClear = others.length === 0 && names(plain).length <= 1 && names(secure).length <= 1;
  return isClear ? [] : names([...plain, ...secure, ...others]);
}

/** @param runner the service that runs Traefik, if it is known */
function socketsOf(options: Options, runner: Source | undefined): EntryPoint["sockets"] {
  const [, host = "", port] = /^\[?(.*?)\]?:(\d+)(?:\/tcp)?$/i.exec(options.get("address")!) ?? [];
  const own = { address: isEveryAddress(host) ? "" : host, port: Number(port) };
  const published = runner && publishedBy(runner)?.filter(({ target }) => target === own.port);
  return published?.map(({ address, port }) => ({ address: address || own.address, port })) ?? [own];
}

/** @returns undefined if Traefik is on the network of the node itself, or its ports are not known */
function publishedBy({ proxy, labels }: Source): { address: string; port: number; target: number }[] | undefined {
  if (!proxy?.ports || proxy.ports === "host") return undefined;
  const { addressesOf } = readRestriction(labels?.[PUBLISH_LABEL], proxy.ports);
  return proxy.ports
    .filter(({ protocol }) => protocol === PROTOCOLS.tcp)
    .flatMap((one) =>
      (one.address && !isEveryAddress(one.address) ? [one.address] : (addressesOf(one) ?? [""])).map((address) => ({
        address,
        port: one.publishedPort,
        target: one.targetPort,
      })),
    );
}
