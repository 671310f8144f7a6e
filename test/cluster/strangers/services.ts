/** Three services with their restrictions, and who may call them. The module is pure. */

export const SERVICES = ["db", "web", "tool"] as const;
export type ServiceName = (typeof SERVICES)[number];

/** The addresses of those who call from outside. Only the neighbour's are private. */
export const ADDRESSES = {
  stranger: ["198.51.100.9", "2001:db8:9::9"],
  partner: ["203.0.113.2", "2001:db8:2::2"],
  contractor: ["203.0.113.3", "2001:db8:3::3"],
  office: ["203.0.113.7", "2001:db8:7::7"],
  neighbour: ["10.99.0.5", "fd00:5::5"],
} as const;
export type Place = keyof typeof ADDRESSES;

export interface Visitor {
  readonly place: Place;
  readonly hasPassword: boolean;
}

/** Everybody but the stranger has once been told the password. */
export const VISITORS: readonly Visitor[] = [
  { place: "stranger", hasPassword: false },
  { place: "office", hasPassword: false },
  ...(["partner", "contractor", "office", "neighbour"] as const).map((place) => ({ place, hasPassword: true })),
];

export const LOGIN = {
  secret: "users",
  file: "anna:{SHA}W6ph5Mm5Pz8GgiULbPgzG37mj9g=\n",
  auth: "anna:password",
} as const;
export const PAGE = "the service has answered";

export interface Restrictions {
  /** The clients of the service "web", at its port and at its route. */
  readonly clients: readonly Place[];
  readonly hasLogin: boolean;
  /** The service "tool" is open to all, until only the office is listed. */
  readonly isToolListed: boolean;
}

export const FIRST_RESTRICTIONS: Restrictions = {
  clients: ["office", "partner", "contractor"],
  hasLogin: false,
  isToolListed: false,
};

/** What the user wants. */
export interface Wish extends Restrictions {
  readonly stack: string;
  readonly firstPort: number;
  /** A new version replaces the tasks, and a new revision only changes a label of each service. */
  readonly version: number;
  readonly revision: number;
  /** Those of the service "web". */
  readonly replicas: number;
  /** Whether the program of the service "web" ends at once. */
  readonly isBroken: boolean;
}

export interface Description {
  readonly image: string;
  readonly replicas: number;
  readonly environment: Readonly<Record<string, string>>;
  readonly labels: Readonly<Record<string, string>>;
  readonly ports: readonly { readonly published: number; readonly target: number; readonly mode: string }[];
}

/** The same web server has both names. By the first, it is taken for a database. */
export const IMAGES = ["redis:7", "page:1"] as const;

export function listOf(places: readonly Place[]): string {
  return places.flatMap((place) => ADDRESSES[place]).join();
}

export function describe(name: ServiceName, wish: Wish): Description {
  const port = (offset: number, mode = "ingress") => ({ published: wish.firstPort + offset, target: 80, mode });
  const environment = { VERSION: String(wish.version), BROKEN: name === "web" && wish.isBroken ? "yes" : "no" };
  const usual = { image: IMAGES[1], replicas: 1, environment, labels: { revision: String(wish.revision) } };
  if (name === "db") return { ...usual, image: IMAGES[0], ports: [port(0), port(1, "host")] };
  const byHand = wish.isToolListed && { "tswarm.allow-from": listOf(["office"]) };
  if (name === "tool") return { ...usual, ports: [port(2)], labels: { ...usual.labels, ...byHand } };
  const labels = {
    ...usual.labels,
    "tswarm.allow-from": listOf(wish.clients),
    "tswarm.http.host": `${wish.stack}.test`,
    "tswarm.http.port": "80",
    "tswarm.http.certificate": "none",
    "tswarm.http.allow": listOf(wish.clients),
    "tswarm.http.routes.admin.path": "/admin",
    "tswarm.http.routes.admin.allow": listOf(["office"]),
    ...(wish.hasLogin && { "tswarm.http.basic-auth": `secret:${LOGIN.secret}` }),
  };
  return { ...usual, replicas: wish.replicas, ports: [port(3)], labels };
}

/** @param path that of a request to a route; undefined for a published port */
export function mayPass(
  rules: Restrictions,
  { place, hasPassword }: Visitor,
  service: ServiceName,
  path: string | undefined,
): boolean {
  if (service === "db") return place === "neighbour";
  if (service === "tool") return place === "office" || !rules.isToolListed;
  if (path !== undefined && rules.hasLogin && !hasPassword) return false;
  return path?.startsWith("/admin") ? place === "office" : rules.clients.includes(place);
}
