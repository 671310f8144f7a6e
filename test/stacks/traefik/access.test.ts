/** Tests that a conversion admits nobody whom Traefik kept out. Each configuration that differential.test.ts has found wrong is a case here. */
// biome-ignore-all lint/suspicious/noTemplateCurlyInString: these are variables of Compose files
import test from "ava";
import { convert } from "../../../src/stacks/traefik/convert.js";
import type { Assumptions } from "../../../src/stacks/traefik/entry-points.js";
import { readComposeInput } from "../../../src/stacks/traefik/sources.js";

interface Case {
  /** The labels of the routers of the service web, without "traefik.http.routers.". */
  readonly web: readonly string[];
  /** Those of a service in another stack, which is not converted. */
  readonly foreign?: readonly string[];
  /** Traefik's flags, without "--entrypoints." or "--". By default it has web and websecure. */
  readonly flags?: readonly string[];
  /** The other keys of its service. By default it is on the network of the node. */
  readonly traefik?: object;
  readonly assumes?: Partial<Assumptions>;
  /** The labels of web without "tswarm.http.", separated by spaces. */
  readonly gives: string;
  /** Fits the notes about what was not converted. Without it, there are none. */
  readonly lacks?: RegExp;
}

const HOST = "Host(`a.test`)";
const A = `a.rule=${HOST}`;
const MAIN = "host=a.test port=80";
const LAN = "192.168.1.2";
const secure = (name: string, address: string) => [`${name}.address=${address}`, `${name}.http.tls=true`];
const USUAL = ["web.address=:80", ...secure("websecure", ":443")];
const TWO_PORTS = [...USUAL, ...secure("outer", ":444")];
const TWO_ADDRESSES = [...secure("lan", `${LAN}:443`), ...secure("websecure", "192.0.2.1:443")];
const guard = (rule: string, ...more: readonly string[]) => [`b.rule=${rule}`, "b.middlewares=office", ...more];
const startsWith = (path: string) => `routes.b.path=${path} routes.b.path-match=starts-with routes.b.policy=office`;
const denied = (path: string, match: string) =>
  `routes.denied.path=${path} routes.denied.deny=true routes.denied.path-match=${match}`;
const closed = (lacks: RegExp, name = "a") => ({ gives: `${MAIN} policy=unconverted-${name}`, lacks });

const CASES: Readonly<Record<string, Case>> = {
  "the only entry point is on one address": {
    web: [A],
    flags: secure("s", `${LAN}:443`),
    gives: `${MAIN} listen=${LAN}`,
  },
  "flags that are given twice": { web: [A], flags: [...USUAL, ...USUAL], gives: MAIN },
  "the last address counts, in any case": {
    web: [A],
    flags: [...USUAL, `WebSecure.Address=${LAN}:443`],
    gives: `${MAIN} listen=${LAN}`,
  },
  "so does the last switch": {
    web: [A],
    flags: [...USUAL, "providers.swarm.exposedByDefault=false", "providers.swarm.exposedbydefault=true"],
    gives: MAIN,
  },
  "and the last constraint": {
    web: [A],
    flags: [...USUAL, ...["inner", "outer"].map((zone) => `providers.swarm.constraints=Label(\`zone\`, \`${zone}\`)`)],
    gives: MAIN,
  },
  "a list that is given twice has both values": {
    web: [A],
    flags: [...USUAL, "websecure.http.middlewares=office", "websecure.http.middlewares=lost"],
    gives: `${MAIN} policy=office,unconverted-lost`,
    lacks: /middleware lost was not found/,
  },
  "beside flags, Traefik ignores its variables": {
    web: [A],
    flags: secure("s", `${LAN}:443`),
    traefik: { network_mode: "host", environment: ["TRAEFIK_ENTRYPOINTS_S_ADDRESS=:443"] },
    gives: `${MAIN} listen=${LAN}`,
  },
  "without flags it reads them": {
    web: [A],
    flags: [],
    traefik: {
      network_mode: "host",
      environment: [`TRAEFIK_ENTRYPOINTS_S_ADDRESS=${LAN}:443`, "TRAEFIK_ENTRYPOINTS_S_HTTP_TLS=true"],
    },
    gives: `${MAIN} listen=${LAN}`,
  },
  "a variable may switch on the PROXY protocol for everybody": {
    web: [A],
    flags: [...USUAL, "websecure.proxyProtocol.insecure=${OPEN}"],
    gives: MAIN,
    lacks: /proxyProtocol.insecure lets any client/,
  },
  "the default entry point is": {
    web: [A],
    flags: [...TWO_ADDRESSES, "lan.asDefault=true"],
    gives: `${MAIN} listen=${LAN}`,
  },
  "a router on two addresses": { web: [A], flags: TWO_ADDRESSES, gives: `${MAIN} listen=192.0.2.1,${LAN}` },
  "a middleware on one of two addresses": {
    web: [A],
    flags: [...TWO_ADDRESSES, "websecure.http.middlewares=office"],
    gives: `${MAIN} listen=192.0.2.1,${LAN} policy=office`,
    lacks: /router a is partly left out/,
  },
  "the port is published on one address": {
    web: [A],
    traefik: { ports: [`${LAN}:443:443`] },
    gives: `${MAIN} listen=${LAN}`,
  },
  "so it is in the long syntax": {
    web: [A],
    flags: secure("s", ":8443"),
    traefik: { ports: [{ target: 8443, published: 443, host_ip: "fd00::1" }] },
    gives: `${MAIN} listen=fd00::1`,
  },
  "it is published on an address that is not known": {
    web: [A],
    traefik: { ports: ["${IP}:443:443"] },
    ...closed(/is on \$\{IP\}/),
  },
  "it is published as another port": { web: [A], traefik: { ports: ["8443:443"] }, ...closed(/port 443/) },
  "another port may be the one for the internet": {
    web: [A, "a.entrypoints=websecure"],
    flags: TWO_PORTS,
    ...closed(/not known which of the entry points/),
  },
  "that port is named": {
    web: [A, "a.entrypoints=outer"],
    flags: TWO_PORTS,
    assumes: { publicEntryPoints: ["outer"] },
    gives: MAIN,
  },
  "then port 443 is private": {
    web: [A, "a.entrypoints=websecure"],
    flags: TWO_PORTS,
    assumes: { publicEntryPoints: ["outer"] },
    ...closed(/websecure may not be public/),
  },
  "HTTPS on a public port 80": {
    web: [A, "a.entrypoints=web", "a.tls=true"],
    assumes: { publicEntryPoints: ["web"] },
    ...closed(/not published for HTTPS/),
  },
  "port 443 without TLS": { web: [A], flags: ["websecure.address=:443"], ...closed(/has the option tls/) },
  "a port for metrics changes nothing": { web: [A], flags: [...USUAL, "metrics.address=:8082"], gives: MAIN },
  "an entry point that Traefik lacks": {
    web: [A, "a.entrypoints=https"],
    ...closed(/not defined in Traefik's configuration/),
  },
  "a constraint fails": {
    web: [A],
    flags: [...USUAL, "providers.swarm.constraints=Label(`zone`, `inner`)"],
    gives: "",
    lacks: /does not match Traefik's constraints/,
  },
  "a constraint holds": {
    web: [A],
    flags: [...USUAL, "providers.swarm.constraints=LabelRegex(`zone`, `^out`) && !Label(`a`, `b`)"],
    gives: MAIN,
  },
  "a constraint cannot be read": {
    web: [A],
    flags: [...USUAL, "providers.swarm.constraints=Tag(`a`)"],
    ...closed(/cannot be read/),
  },
  "labels that Traefik's provider does not read": {
    web: [A],
    flags: [...USUAL, "providers.docker=true"],
    ...closed(/no provider swarm/),
  },
  "those of version 2 in swarm mode": { web: [A], flags: [...USUAL, "providers.docker.swarmMode=true"], gives: MAIN },
  "a default that is a variable": {
    web: [A],
    flags: [...TWO_ADDRESSES, "lan.asDefault=${X}"],
    gives: `${MAIN} listen=${LAN}`,
  },
  "a public entry point that Traefik lacks": {
    web: [A],
    assumes: { publicEntryPoints: ["wan"] },
    ...closed(/wan: Traefik has no such/),
  },
  "files of rules that are not at hand": {
    web: [A],
    flags: [...USUAL, "providers.file.directory=/rules"],
    ...closed(/file provider/, "traefik-settings"),
  },
  "unknown settings": { web: [A], flags: [], ...closed(/settings were not found/, "traefik-settings") },
  "unknown ports": { web: [A], traefik: {}, ...closed(/ports that Traefik's own service/, "traefik-settings") },
  "a file of settings beside the flags": {
    web: [A],
    traefik: { ports: ["443:443"], volumes: ["./a.yml:/etc/traefik/traefik.yml:ro"] },
    ...closed(/settings were not found/, "traefik-settings"),
  },
  "accepted, the ports still count": {
    web: [A],
    flags: [],
    traefik: { ports: [`${LAN}:443:443`] },
    assumes: { isPublic: true },
    gives: `${MAIN} listen=${LAN}`,
  },

  "a guard for a wildcard with a higher priority": {
    web: [A, ...guard("HostRegexp(`^.+\\.test$$`) && PathPrefix(`/metrics/`)", "b.priority=99")],
    gives: `${MAIN} routes.b.host=a.test,*.test ${startsWith("/metrics/")}`,
  },
  "a guard for another pattern": {
    web: [A, ...guard("HostRegexp(`^(a|b)\\.test$$`) && PathPrefix(`/metrics`)")],
    gives: `${MAIN} ${startsWith("/metrics")}`,
    lacks: /router b is partly left out: .* no host name/,
  },
  "a pattern that only Go can read": {
    web: [A, ...guard("HostRegexp(`^[[:alpha:]]\\.test$$`)")],
    ...closed(/may get the requests of the router b/),
  },
  "a pattern for fewer hosts than a wildcard": {
    web: ["a.rule=HostRegexp(`{name:[a-z]+}.test`)"],
    gives: "host=*.test port=80 policy=unconverted-a",
    lacks: /only \[a-z\]/,
  },
  "a variable may make either rule the longer one": {
    web: ["a.rule=Host(`a.test`) || Host(`${B}`)", "a.middlewares=office", `b.rule=${HOST} && PathPrefix(\`/api\`)`],
    gives: "host=a.test,tsvar0x port=80 policy=office",
    lacks: /router b is left out/,
  },
  "a guard covers all paths that start so": {
    web: [A, ...guard(`${HOST} && PathPrefix(\`/admin\`)`)],
    gives: `${MAIN} ${startsWith("/admin")}`,
  },
  "an open path need not": {
    web: [A, `b.rule=${HOST} && PathPrefix(\`/api\`)`],
    gives: "host=a.test path=/,/api port=80",
  },
  "a final slash, beside a router for some methods": {
    web: [`${A} && Method(\`POST\`)`, `b.rule=${HOST} && PathPrefix(\`/api/\`)`],
    gives: "host=a.test path=/api/ port=80 path-match=starts-with routes.a.policy=unconverted-a",
    lacks: /Method/,
  },
  "an excluded path": { web: [`${A} && !PathPrefix(\`/admin\`)`], gives: `${MAIN} ${denied("/admin", "starts-with")}` },
  "excluded exact paths": {
    web: [`${A} && !(Path(\`/a\`) || Path(\`/b/\`))`],
    gives: `${MAIN} ${denied("/a,/b/", "exact")}`,
  },
  "an excluded path that another router takes": {
    web: [`${A} && !PathPrefix(\`/admin\`)`, ...guard(HOST)],
    gives: `${MAIN} ${startsWith("/admin")}`,
  },
  "only the first page": { web: [`${A} && Path(\`/\`)`], gives: "host=a.test path=/ port=80 path-match=exact" },
  "a path of Traefik's dashboard": {
    web: [A],
    foreign: [`b.rule=${HOST} && PathPrefix(\`/api\`)`, "b.service=api@internal"],
    gives: `${MAIN} ${denied("/api", "starts-with")}`,
  },
  "a guard in a stack that is not converted": {
    web: [A],
    foreign: guard(`${HOST} && PathPrefix(\`/admin\`)`),
    gives: `${MAIN} routes.a.path=/admin routes.a.path-match=starts-with routes.a.policy=unconverted-a`,
    lacks: /belongs to the router b/,
  },
  "two routers of one name": {
    web: [A],
    foreign: ["a.rule=Host(`b.test`)"],
    ...closed(/another router has the same name/),
  },
};

function conversionOf({
  web,
  foreign = [],
  flags = USUAL,
  traefik = { network_mode: "host" },
  assumes,
}: Omit<Case, "gives">) {
  const service = (name: string, labels: readonly string[]) => ({
    deploy: {
      labels: [
        "zone=outer",
        `traefik.http.services.${name}.loadbalancer.server.port=80`,
        ...labels.map((text) => `traefik.http.routers.${text}`),
      ],
    },
  });
  const command = flags.map((flag) => (flag.startsWith("providers") ? `--${flag}` : `--entrypoints.${flag}`));
  const labels = ["zone=outer", "traefik.http.middlewares.office.ipallowlist.sourcerange=10.0.0.0/8"];
  const stacks: Readonly<Record<string, object>> = {
    "/web.yml": { web: service("web", web) },
    "/others.yml": { traefik: { image: "traefik", command, labels, ...traefik }, other: service("other", foreign) },
  };
  const readFile = (path: string) => Buffer.from(path in stacks ? JSON.stringify({ services: stacks[path] }) : "");
  const input = readComposeInput({ files: ["/web.yml"], env: {}, directory: "/", readFile }, ["/others.yml"]);
  return convert(input, { isPublic: false, publicEntryPoints: [], ...assumes });
}

for (const [title, one] of Object.entries(CASES)) {
  test(title, (t) => {
    const { services, notes } = conversionOf(one);
    const labels = services.flatMap(({ labels }) => labels.map(({ label, value }) => `${label}=${value}`));
    t.is(labels.join(" ").replaceAll("tswarm.http.", ""), one.gives);
    t.regex(notes.flatMap(({ kind, text }) => (kind === "remark" ? [] : text)).join("\n"), one.lacks ?? /^$/);
  });
}

test.serial("ten times the routers take about ten times as long", (t) => {
  const cpuTime = (count: number): number => {
    const labelsOf = (at: number) => [
      `traefik.http.routers.r${at}.rule=Host(\`h${at % (count / 5)}.test\`) && PathPrefix(\`/p${at}\`)`,
      `traefik.http.services.s${at}.loadbalancer.server.port=80`,
    ];
    const services = Object.fromEntries(Array.from({ length: count }, (_, at) => [`s${at}`, { labels: labelsOf(at) }]));
    const readFile = (path: string) => Buffer.from(path === "/0.yml" ? JSON.stringify({ services }) : "");
    const input = readComposeInput({ files: ["/0.yml"], env: {}, directory: "/", readFile }, []);
    const before = process.cpuUsage();
    t.is(convert(input, { isPublic: true, publicEntryPoints: [] }).services.length, count);
    return process.cpuUsage(before).user;
  };
  const few = cpuTime(500);
  t.true(cpuTime(5000) < 30 * few);
});
