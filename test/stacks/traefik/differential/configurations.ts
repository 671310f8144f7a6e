/** Draws the ways to run Traefik, and routers, middlewares and requests for them. This module is pure. */
import { createHash } from "node:crypto";

export const LAN = "127.0.1.1";
export const WAN = "127.0.2.1";
const OFFICE = "127.0.10.1";
const HOME = "127.0.20.1";
/** A machine outside of the cluster must not have a loopback address. */
export const SERVER = "192.0.2.1";
export const TASK_PORT = 8000;
export const LOGIN_PORT = 8001;
export const ZONE = { "example.zone": "outer" };

export interface Setup {
  /** Traefik's flags, without "--". */
  readonly flags: readonly string[];
  /** As in a Compose file. Without them Traefik is on the network of the node. */
  readonly ports?: readonly string[];
  /** The port to which a router in front of the node sends the internet's port 443. */
  readonly forwarded?: number;
  readonly publicEntryPoints?: readonly string[];
  /** Whether the conversion does not get these settings. */
  readonly isHidden?: boolean;
}

const at = (name: string, address: string, ...options: readonly string[]) =>
  [`address=${address}`, ...options].map((option) => `entrypoints.${name}.${option}`);
const TLS = "http.tls=true";
const USUAL = [...at("web", ":80"), ...at("websecure", ":443", TLS)];
const TWO_PORTS = [...USUAL, ...at("outer", ":444", TLS)];

export const SETUPS: Readonly<Record<string, Setup>> = {
  usual: { flags: USUAL, ports: ["80:80", "443:443"] },
  "no TLS by default": { flags: [...at("web", ":80"), ...at("websecure", ":443")] },
  "a redirect to HTTPS, and other ports inside": {
    flags: [...at("web", ":8080", "http.redirections.entrypoint.to=:443"), ...at("websecure", ":8443", TLS)],
    ports: ["80:8080", "443:8443"],
  },
  "only the LAN": { flags: [...at("web", `${LAN}:80`), ...at("websecure", `${LAN}:443`, TLS)] },
  "the LAN by default": {
    flags: [
      ...at("lan", `${LAN}:443`, TLS, "asdefault=true"),
      ...at("websecure", `${WAN}:443`, TLS),
      ...at("web", ":80"),
    ],
  },
  "published on one address": { flags: USUAL, ports: ["80:80", `${LAN}:443:443`] },
  "published on two addresses, one with a middleware": {
    flags: [...at("lan", ":443", TLS), ...at("websecure", ":444", TLS, "http.middlewares=door@file")],
    ports: [`${LAN}:443:443`, `${WAN}:443:444`],
  },
  "port 444 for the internet": { flags: TWO_PORTS, forwarded: 444 },
  "port 444 for the internet, and named": { flags: TWO_PORTS, forwarded: 444, publicEntryPoints: ["web", "outer"] },
  "a port for a VPN": { flags: [...USUAL, ...at("vpn", ":8443", TLS)] },
  "a constraint": { flags: [...USUAL, "providers.swarm.constraints=Label(`example.zone`,`outer`) && !Label(`a`,`b`)"] },
  "only those who opt in": { flags: [...USUAL, "providers.swarm.exposedbydefault=false"] },
  "unknown settings": { flags: at("websecure", `${LAN}:443`, TLS), isHidden: true },
};

export interface Request {
  readonly isTls: boolean;
  readonly client: string;
  readonly address: string;
  readonly method: string;
  readonly host: string;
  readonly path: string;
  readonly headers: Readonly<Record<string, string>>;
}

export interface Configuration {
  /** The labels, by the name of the service. */
  readonly services: Readonly<Record<string, Readonly<Record<string, string>>>>;
  /** The service that the conversion only reads, as one of another stack. */
  readonly foreign: string | undefined;
  /** For Traefik's file provider. */
  readonly file: Readonly<Record<"routers" | "middlewares" | "services", Readonly<Record<string, object>>>>;
  readonly requests: readonly Request[];
}

const users = (name: string) => `${name}:{SHA}${createHash("sha1").update("secret").digest("base64")}`;
const signedIn = (name: string) => ({ authorization: `Basic ${btoa(`${name}:secret`)}` });
export const DOOR = { door: { basicAuth: { users: [users("ann")] } } };
const REQUESTS = 100;

/** @param id is in all of its names, hosts and paths, so that one Traefik can serve many configurations */
export function drawConfiguration(id: string, { flags }: Setup, random: () => number): Configuration {
  const pick = <T>(choices: readonly T[]): T => choices[Math.floor(random() * choices.length)]!;
  const sometimes = <T>(share: number, draw: () => T): T[] => (random() < share ? [draw()] : []);
  const entryPoints = [...new Set(flags.flatMap((flag) => /^entrypoints\.(\w+)/.exec(flag)?.[1] ?? []))];
  const a = `a.${id}.test`;
  const b = `b1.${id}.test`;
  const stem = `/${id}admin`;
  const paths = [stem, stem, `${stem}/`, `${stem}/in`, `${stem}.php`, `/${id}api`];
  const host = () =>
    pick([
      ...Array<string>(9).fill(`Host(\`${a}\`)`),
      `(Host(\`${a}\`) || Host(\`${b}\`))`,
      `Host(\`${b}\`)`,
      `HostRegexp(\`^.+\\.${id}\\.test$\`)`,
      pick(
        [`^[a-z]+\\.${id}\\.test$`, `^(a|c)\\.${id}\\.test$`, `${id}\\.test`].map((one) => `HostRegexp(\`${one}\`)`),
      ),
    ]);
  const path = () => `${pick(["PathPrefix", "PathPrefix", "Path"])}(\`${pick(paths)}\`)`;
  const condition = () =>
    pick([
      `!${path()}`,
      `!${path()}`,
      `!(${path()} || ${path()})`,
      `ClientIP(\`${OFFICE}\`)`,
      pick(["Method(`POST`)", `!ClientIP(\`${OFFICE}\`)`, `PathRegexp(\`^${stem}.*p$\`)`, path(), "Path(`/`)"]),
    ]);
  const rule = (isFirst: boolean) => {
    const site = random() < 0.06 ? [path()] : [host(), ...sometimes(isFirst ? 0.2 : 0.8, path)];
    return [...site, ...sometimes(0.25, condition)].join(" && ");
  };
  const middlewares = {
    [`${id}office`]: { ipAllowList: { sourceRange: [OFFICE] } },
    [`${id}bob`]: { basicAuth: { users: [users("bob")] } },
    [`${id}login`]: { forwardAuth: { address: `http://${SERVER}:${LOGIN_PORT}/` } },
    [`${id}both`]: { chain: { middlewares: [`${id}office`, `${id}bob`] } },
    [`${id}strip`]: { stripPrefix: { prefixes: [stem] } },
    [`${id}up`]: { redirectScheme: { scheme: "https" } },
  };
  const usual = [`${id}ann@swarm`, `${id}office@file`, ...Object.keys(middlewares).map((name) => `${name}@file`)];
  const names = ["web", "api", "admin"].slice(0, pick([1, 2, 3])).map((name) => `${id}${name}`);
  const services = Object.fromEntries(
    names.map((name): [string, Record<string, string>] => [
      name,
      { [`traefik.http.services.${name}.loadbalancer.server.port`]: String(TASK_PORT) },
    ]),
  );
  for (const labels of Object.values(services)) {
    Object.assign(labels, ...sometimes(0.85, () => ZONE), ...sometimes(0.85, () => ({ "traefik.enable": "true" })));
  }
  services[pick(names)]![`traefik.http.middlewares.${id}ann.basicauth.users`] = users("ann");
  const routers: Record<string, object> = {};
  for (let count = pick([1, 2, 3, 3, 4, 5]); count > 0; count--) {
    const router = {
      rule: rule(count === 1),
      entryPoints: [
        ...new Set([...sometimes(0.6, () => pick(entryPoints)), ...sometimes(0.2, () => pick(entryPoints))]),
      ],
      middlewares: [...new Set([0.5, 0.1].flatMap((share) => sometimes(share, () => pick(usual))))],
      ...sometimes(0.25, () => ({ priority: pick([1, 50, 1000]) }))[0],
      ...sometimes(0.06, () => ({ service: pick(["noop@internal", `${pick(names)}@swarm`]) }))[0],
      ...sometimes(0.02, () => ({ middlewares: ["missing@file"] }))[0],
    };
    const isTls = random() < (router.entryPoints.includes("web") ? 0.2 : 0.7);
    const name = `${id}r${random() < 0.03 ? 1 : count}`;
    if (random() < 0.12) {
      const given = Object.entries(router).filter(([, value]) => String(value) !== "");
      routers[name] = { service: `${id}nas`, ...Object.fromEntries(given), ...(isTls && { tls: {} }) };
      continue;
    }
    const labels = services[pick(names)]!;
    for (const [key, value] of Object.entries({ ...router, tls: isTls ? "true" : "" })) {
      if (String(value) !== "") labels[`traefik.http.routers.${name}.${key}`] = String(value);
    }
  }
  const asked = [...paths, "/", "/other", `${stem}istrator/`, `${stem}/in/x`, `${stem}/inner`, `${stem}.php/x`];
  const odd = [`/x/..${stem}`, `/${stem}`, stem.replace("admin", "%61dmin"), `${stem}/../other`, `${stem}?a=/`];
  const requests = Array.from({ length: REQUESTS }, () => ({
    isTls: random() < 0.7,
    client: pick([OFFICE, HOME]),
    address: pick([LAN, WAN]),
    method: pick(["GET", "GET", "POST"]),
    host: pick([a, a, a, a, b, `c.${id}.test`]),
    path: pick(random() < 0.1 ? odd : asked),
    headers: pick<Request["headers"]>([{}, {}, signedIn("ann"), signedIn("bob"), { cookie: "session=ann" }]),
  }));
  const nas = { [`${id}nas`]: { loadBalancer: { servers: [{ url: `http://${SERVER}:${TASK_PORT}` }] } } };
  const foreign = sometimes(0.1, () => names[1])[0];
  return { services, foreign, file: { routers, middlewares, services: nas }, requests };
}

/** Returns the port of Traefik at which a request arrives, as Docker publishes ports; undefined if nothing listens there. */
export function portOfTraefik(
  { ports, forwarded, publicEntryPoints }: Setup,
  { isTls, address }: Request,
): number | undefined {
  // Who names that port as public has it replaced by port 443, on all addresses.
  const port = !isTls ? 80 : address === WAN || publicEntryPoints ? (forwarded ?? 443) : 443;
  if (!ports) return port;
  const mapping = ports.find((one) => one.startsWith(`${port}:`) || one.startsWith(`${address}:${port}:`));
  return mapping === undefined ? undefined : Number(mapping.split(":").at(-1));
}
