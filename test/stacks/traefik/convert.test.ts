/** Tests which labels, commands and notes Traefik's labels become. */
// biome-ignore-all lint/suspicious/noTemplateCurlyInString: these are variables of Compose files
import test from "ava";
import { parse } from "yaml";
import { parseHttpRouting } from "../../../src/model/ingress/http-routes.js";
import { loadStack } from "../../../src/stacks/compose/load.js";
import { composeText } from "../../../src/stacks/traefik/conversion-text.js";
import { convert } from "../../../src/stacks/traefik/convert.js";
import { readComposeInput } from "../../../src/stacks/traefik/sources.js";

interface Case {
  /** The labels of the service web, where r., m. and s. begin those of routers, middlewares and services. It has port 80 unless it has an s. */
  readonly web: readonly string[];
  /** The labels of a second service. */
  readonly other?: readonly string[];
  /** The contents of files for --traefik-file. */
  readonly files?: readonly object[];
  readonly env?: Readonly<Record<string, string>>;
  /** The labels of web without "tswarm.http.", separated by spaces. */
  readonly gives: string;
  readonly commands?: readonly string[];
  /** Fits the notes about what was not converted. Without it, there are none. */
  readonly lacks?: RegExp;
}

const KINDS: Readonly<Record<string, string>> = { r: "http.routers", m: "http.middlewares", s: "http.services" };
const A = "r.a.rule=Host(`a.test`)";
const MAIN = "host=a.test port=80";
const AUTH = "m.auth.basicauth.users=ann:$$apr1$$x$$y";
const SECRET = "printf '%s\\n' 'ann:$apr1$x$y' | tsctl secret create auth-users -";
const PASSWORD = "basic-auth=secret:auth-users";
const traefik = (...command: readonly string[]) => ({ services: { traefik: { command } } });
const using = (...definition: readonly string[]) => [
  A,
  "r.a.middlewares=x",
  ...definition.map((text) => `m.x.${text}`),
];
const closed = (lacks: RegExp, name = "x") => ({ gives: `${MAIN} policy=unconverted-${name}`, lacks });

const ASSUMED = { isPublic: true, publicEntryPoints: [] };

const CASES: Readonly<Record<string, Case>> = {
  "hosts and paths, in the syntax of both versions": {
    web: ['r.a.rule=(Host(`A.test`, `b.test`) || Host("c.test")) && (PathPrefix(`/x/`) || PathPrefix(`/y`))'],
    gives: "host=a.test,b.test,c.test path=/y port=80 routes.a.path=/x/ routes.a.path-match=starts-with",
  },
  "a wildcard": { web: ["r.a.rule=HostRegexp(`^.+\\.a\\.test$$`)"], gives: "host=*.a.test port=80" },
  "the pair of routers for HTTP and HTTPS": {
    web: [A, "r.a.entryPoints=web", "r.a.middlewares=up@file", "r.b.rule=Host(`a.test`)", "r.b.tls=true"],
    gives: MAIN,
  },
  "only plain HTTP": { web: [A, "r.a.entrypoints=web"], gives: `${MAIN} certificate=none` },
  "several ports": {
    web: [
      A,
      "r.a.service=a",
      "r.b.rule=Host(`b.test`)",
      "r.b.service=b",
      "s.a.loadbalancer.server.port=1",
      "s.a.loadbalancer.server.scheme=h2c",
      "s.b.loadbalancer.server.port=2",
    ],
    gives: "host=a.test port=1 protocol=h2c routes.b.host=b.test routes.b.port=2 routes.b.protocol=http",
  },
  "a password, and a path that is exempt": {
    web: [A, "r.a.middlewares=auth", AUTH, "r.api.rule=Host(`a.test`) && PathPrefix(`/api`)"],
    gives: `${MAIN} ${PASSWORD} routes.api.path=/api routes.api.basic-auth=none`,
    commands: [SECRET],
  },
  "a middleware of another service becomes a policy": {
    web: [A, "r.a.middlewares=auth@swarm"],
    other: [AUTH],
    gives: `${MAIN} policy=auth`,
    commands: [SECRET, `tsctl ingress policy set auth ${PASSWORD}`],
  },
  "a login service of the same stack keeps its short name, which no policy can": {
    web: [A, "r.a.middlewares=sso"],
    other: [
      "m.sso.forwardauth.address=http://other:9091/check",
      "m.sso.forwardauth.authResponseHeaders=X-User, X-Mail",
    ],
    gives: `${MAIN} forward-auth=http://other:9091/check forward-auth-headers=X-User,X-Mail`,
  },
  "a chain in a file, whose name must not become the default policy": {
    web: [A, "r.a.middlewares=default@file"],
    files: [
      {
        http: {
          middlewares: {
            default: { chain: { middlewares: ["lan", "zip"] } },
            lan: { ipAllowList: { sourceRange: ["10.0.0.0/8", "::1"] } },
            zip: { compress: {} },
          },
        },
      },
    ],
    gives: `${MAIN} policy=traefik-default`,
    commands: ["tsctl ingress policy set traefik-default allow=10.0.0.0/8,::1 compress=true"],
  },
  "two middlewares of one name": {
    web: [A, "r.a.middlewares=x,x@file"],
    other: ["m.x.compress=true"],
    files: [{ http: { middlewares: { x: { rateLimit: { average: 5, period: "10s" } } } } }],
    gives: `${MAIN} policy=x,x-2`,
    commands: ["tsctl ingress policy set x compress=true", "tsctl ingress policy set x-2 rate-limit=30/m"],
  },
  headers: {
    web: using(
      "headers.frameDeny=true",
      "headers.stsSeconds=31536000",
      "headers.stsPreload=true",
      "headers.customResponseHeaders.Server=",
      "headers.accessControlAllowOriginList=https://b.test",
      "headers.customRequestHeaders.X-Forwarded-Proto=https",
    ),
    gives: `${MAIN} header.Server= header.X-Frame-Options=DENY hsts=365d,preload cors=https://b.test`,
  },
  "request headers, of which the last one counts": {
    web: [
      A,
      "r.a.middlewares=x,y",
      "m.x.headers.customRequestHeaders.X-Script-Name=/a",
      "m.x.headers.customRequestHeaders.X-User=",
      "m.y.headers.customRequestHeaders.X-Script-Name=/b",
    ],
    gives: `${MAIN} request-header.X-Script-Name=/b request-header.X-User=`,
  },
  "a password that the tasks do not get, beside a path that passes tokens on": {
    web: [A, "r.a.middlewares=auth", AUTH, "m.auth.basicauth.removeheader=true", "r.api.rule=Host(`b.test`)"],
    gives: `${MAIN} ${PASSWORD} request-header.Authorization= routes.api.host=b.test routes.api.basic-auth=none routes.api.request-header.Authorization=none`,
    commands: [SECRET],
  },
  "closed: a request header that a login service would not see": {
    web: [
      A,
      "r.a.middlewares=x,y",
      "m.x.headers.customRequestHeaders.X-A=1",
      "m.y.forwardauth.address=http://sso.test",
    ],
    gives: `${MAIN} request-header.X-A=1 forward-auth=http://sso.test policy=unconverted-a`,
    lacks: /x changes request headers before y checks them/,
  },
  "a stripped prefix": {
    web: [
      "r.a.rule=Host(`a.test`) && PathPrefix(`/x`)",
      "r.a.middlewares=x",
      "m.x.replacepathregex.regex=^/x/?(.*)$$",
      "m.x.replacepathregex.replacement=/$${1}",
    ],
    gives: "host=a.test path=/x port=80 strip-prefix=true",
  },
  "a redirect from www": {
    web: [
      "r.a.rule=Host(`www.a.test`) || Host(`a.test`)",
      "r.a.middlewares=x",
      "m.x.redirectregex.regex=^https?://(?:www\\.)?(.+)",
      "m.x.redirectregex.replacement=https://$${1}",
      "m.x.redirectregex.permanent=true",
    ],
    gives: `${MAIN} routes.a.host=www.a.test routes.a.redirect=https://a.test`,
  },
  "a redirect of one page and what is below it": {
    web: using("redirectregex.regex=^https://a.test/old", "redirectregex.replacement=https://a.test/new"),
    gives: `${MAIN} routes.a.path=/old routes.a.redirect=/new routes.a.redirect-status=307`,
  },
  "a redirect that adds a slash, before the prefix is stripped": {
    web: [
      "r.a.rule=Host(`a.test`) && PathPrefix(`/app`)",
      "r.a.middlewares=x,y",
      "m.x.redirectregex.regex=(^.*\\/app$$)",
      "m.x.redirectregex.replacement=$$1/",
      "m.x.redirectregex.permanent=true",
      "m.y.stripprefix.prefixes=/app",
    ],
    gives:
      "host=a.test path=/app port=80 strip-prefix=true routes.a.path=/app routes.a.redirect=/app/ routes.a.path-match=exact",
  },
  "a redirect of the start page keeps the password": {
    web: [
      A,
      "r.a.middlewares=auth,x",
      AUTH,
      "m.x.redirectregex.regex=^https?://([^/]+)/?$$",
      "m.x.redirectregex.replacement=https://$${1}/admin/",
      "m.x.redirectregex.permanent=true",
    ],
    gives: `${MAIN} ${PASSWORD} routes.a.path=/ routes.a.redirect=/admin/ routes.a.path-match=exact`,
    commands: [SECRET],
  },
  "a redirect of a router for one path": {
    web: [
      A,
      "r.b.rule=Host(`a.test`) && Path(`/x`)",
      "r.b.middlewares=x",
      "m.x.redirectregex.regex=.*",
      "m.x.redirectregex.replacement=https://b.test/y",
      "m.x.redirectregex.permanent=true",
    ],
    gives: `${MAIN} routes.b.path=/x routes.b.redirect=https://b.test/y routes.b.path-match=exact`,
  },
  "the redirects of Nextcloud": {
    web: using(
      "redirectregex.regex=https://(.*)/.well-known/(?:card|cal)dav",
      "redirectregex.replacement=https://$${1}/remote.php/dav/",
      "redirectregex.permanent=true",
    ),
    gives: `${MAIN} routes.a.path=/.well-known/caldav,/.well-known/carddav routes.a.redirect=/remote.php/dav/`,
  },
  "a router that Traefik drops, since it names none of two services": {
    web: [A, "s.a.loadbalancer.server.port=1", "s.b.loadbalancer.server.port=2"],
    gives: "",
  },
  "a variable that the stack of Traefik's dashboard has too": {
    web: ["r.a.rule=Host(`${DOMAIN}`)"],
    files: [{ services: { traefik: serviceWith(["r.d.rule=Host(`${DOMAIN}`)", "r.d.service=api@internal"]) } }],
    env: { DOMAIN: "a.test" },
    gives: "host=${DOMAIN} port=80",
  },
  "a machine outside": {
    web: [A, "r.a.service=nas@file"],
    files: [{ http: { services: { nas: { loadBalancer: { servers: [{ url: "http://192.0.2.1:5000" }] } } } } }],
    gives: "host=a.test upstream=http://192.0.2.1:5000",
  },
  "addresses in the rule": {
    web: ["r.a.rule=Host(`a.test`) && (ClientIP(`10.0.0.0/8`) || ClientIP(`::1`))"],
    gives: `${MAIN} allow=10.0.0.0/8,::1`,
  },
  "variables stay, also those that have a value": {
    web: [
      "r.a-${N:-1}.rule=Host(`a.${DOMAIN}`)",
      "r.a-${N:-1}.middlewares=x${N:-1}",
      "m.x${N:-1}.basicauth.users=$USER:${HASH}",
      "s.a.loadbalancer.server.port=${PORT:-80}",
    ],
    env: { DOMAIN: "test" },
    gives: "host=a.${DOMAIN} port=${PORT:-80} basic-auth=secret:x1-users",
    commands: [`printf '%s\\n' "\${USER}:\${HASH}" | tsctl secret create x1-users -`],
  },
  "a dollar stays escaped": { web: using("headers.customResponseHeaders.X-A=$$a"), gives: `${MAIN} header.X-A=$$a` },
  "a variable that names middlewares": {
    web: [A, "r.a.middlewares=${AUTH:-}", AUTH],
    env: { AUTH: "auth" },
    gives: `${MAIN} ${PASSWORD}`,
    commands: [SECRET],
  },
  "a service that Traefik does not serve": { web: [A, "enable=false"], gives: "" },
  "a service that has not opted in": {
    web: [A],
    files: [traefik("--providers.swarm.exposedByDefault=false")],
    gives: "",
  },

  "closed: such a variable without a value": {
    web: [A, "r.a.middlewares=${AUTH:-}"],
    ...closed(/\$\{AUTH:-\} was not found/, "traefik"),
  },
  "closed: a middleware in a file that is not at hand": {
    web: [A, "r.a.middlewares=x@file", "m.x.compress=true"],
    ...closed(/x@file was not found/),
  },
  "closed: a plug-in": { web: using("plugin.oidc.secret=hush"), ...closed(/no equivalent \(plugin\)$/) },
  "closed: an unknown option": { web: using("headers.allowedHosts=a.test"), ...closed(/allowedhosts/) },
  "closed: a bad value": { web: using("forwardauth.address=http://u:hush@sso.test"), ...closed(/cannot take$/) },
  "closed: an empty list of addresses": { web: using("ipallowlist.sourcerange="), ...closed(/allow cannot take/) },
  "closed: a chain that contains itself": { web: using("chain.middlewares=x,x"), ...closed(/contains itself/) },
  "closed: two definitions": { web: using("compress=true"), other: ["m.x.retry.attempts=1"], ...closed(/differently/) },
  "closed: a redirect of some pages": {
    web: using("redirectregex.regex=^https://a.test/old/[0-9]+", "redirectregex.replacement=https://a.test/new"),
    ...closed(/its redirect/, "a"),
  },
  "closed: a redirect of any path with a final slash": {
    web: using("redirectregex.regex=^(.*)/$$", "redirectregex.replacement=$$1"),
    ...closed(/its redirect/, "a"),
  },
  "closed: a prefix below the route's": {
    web: using("stripprefix.prefixes=/x"),
    ...closed(/removes a prefix other than/, "a"),
  },
  "closed: two lists of addresses": {
    web: [A, "r.a.middlewares=x,y", "m.x.ipwhitelist.sourcerange=10.0.0.0/8", "m.y.ipallowlist.sourcerange=10.0.0.1"],
    gives: `${MAIN} allow=10.0.0.0/8 policy=unconverted-a`,
    lacks: /allow twice/,
  },
  "closed: a middleware of the entry point": {
    web: [A],
    files: [{ entryPoints: { secure: { address: ":443", http: { tls: {}, middlewares: ["x@file"] } } } }],
    ...closed(/x@file was not found/),
  },
  "closed: an entry point on another port": {
    web: [A, "r.a.entrypoints=vpn"],
    ...closed(/vpn may not be public/, "a"),
  },
  "an entry point on one address": {
    web: [A, "r.a.entrypoints=websecure", "r.a.tls=true"],
    files: [traefik("--entrypoints.websecure.address=10.0.0.1:443")],
    gives: `${MAIN} listen=10.0.0.1`,
  },
  "closed: a Traefik for the private network": {
    web: [A, "constraint-label=internal"],
    ...closed(/private network/, "a"),
  },
  "closed: client certificates": {
    web: [A, "r.a.tls=true"],
    files: [{ tls: { options: { default: { clientAuth: { caFiles: ["ca.pem"] } } } } }],
    ...closed(/client certificates/, "a"),
  },
  "closed: a negation": { web: ["r.a.rule=Host(`a.test`) && !ClientIP(`10.0.0.1`)"], ...closed(/negation/, "a") },
  "an exempt path that is exact": {
    web: [A, "r.a.middlewares=auth", AUTH, "r.b.rule=Host(`a.test`) && Path(`/up`)"],
    gives: `${MAIN} ${PASSWORD} routes.b.path=/up routes.b.path-match=exact routes.b.basic-auth=none`,
    commands: [SECRET],
  },
  "closed: a password for some methods": {
    web: [A, "r.b.rule=Host(`a.test`) && Method(`POST`)", "r.b.middlewares=auth", AUTH],
    ...closed(/may get the requests of the router b/, "a"),
  },
  "a password for a path of any host": {
    web: [A, "r.b.rule=PathPrefix(`/admin`)", "r.b.middlewares=auth", AUTH],
    gives: `${MAIN} routes.b.path=/admin routes.b.${PASSWORD} routes.b.path-match=starts-with`,
    commands: [SECRET],
    lacks: /router b is partly left out/,
  },
  "closed: a password in a router of a file": {
    web: [A],
    files: [{ http: { routers: { b: { rule: "Host(`a.test`) && PathPrefix(`/x`)", middlewares: ["auth"] } } } }],
    gives: `${MAIN} routes.a.path=/x routes.a.path-match=starts-with routes.a.policy=unconverted-a`,
    lacks: /a.test\/x belongs to the router b/,
  },
  "an open path that a priority hides": {
    web: [A, "r.a.priority=99", "r.a.middlewares=auth", AUTH, "r.b.rule=Host(`a.test`) && PathPrefix(`/x`)"],
    gives: `${MAIN} ${PASSWORD}`,
    commands: [SECRET],
  },
  "a path that leads nowhere": {
    web: [A, "r.b.rule=Host(`a.test`) && PathPrefix(`/metrics`)", "r.b.service=noop@internal"],
    gives: `${MAIN} routes.denied.path=/metrics routes.denied.deny=true routes.denied.path-match=starts-with`,
  },

  "left out: an exemption by a header": {
    web: [A, "r.a.middlewares=auth", AUTH, "r.b.rule=Host(`a.test`) && Header(`X-Key`, `hush`)"],
    gives: `${MAIN} ${PASSWORD}`,
    commands: [SECRET],
    lacks: /^service web: router b is left out: the router a has the same host and path$/,
  },
  "left out: a rule that is broken": { web: ["r.a.rule=Host(`a.test`"], gives: "", lacks: /cannot be read/ },
  "left out: too many hosts": {
    web: [`r.a.rule=${Array.from({ length: 101 }, (_, at) => `Host(\`h${at}.test\`)`).join("||")}`],
    gives: "",
    lacks: /the limit is 100/,
  },
  "left out: TCP": { web: [A, "tcp.routers.db.rule=HostSNI(`*`)"], gives: MAIN, lacks: /TCP/ },
  "left out: Traefik 1": { web: ["frontend.rule=Host:a.test", "port=80"], gives: "", lacks: /Traefik 1/ },
};

function serviceWith(labels: readonly string[]): object {
  const whole = labels.map((text) => `traefik.${text.replace(/^([rms])\./, (_, kind) => `${KINDS[kind]}.`)}`);
  return { image: "app", deploy: { labels: whole } };
}

for (const [title, { web, other = [], files = [], env = {}, gives, commands = [], lacks }] of Object.entries(CASES)) {
  test(title, (t) => {
    const port = web.some((text) => text.startsWith("s.")) ? [] : ["s.web.loadbalancer.server.port=80"];
    const stack = { services: { web: serviceWith([...web, ...port]), other: serviceWith(other) } };
    const texts = new Map([stack, ...files].map((content, at) => [`/${at}.yml`, JSON.stringify(content)]));
    const readFile = (path: string) => Buffer.from(texts.get(path) ?? "");
    const request = { name: "shop", files: ["/0.yml"], env, directory: "/", readFile };
    const input = readComposeInput(request, [...texts.keys()]);
    const conversion = convert(input, ASSUMED);
    const text = composeText(conversion, input.variables);
    const labels: string[] = parse(text)?.services.web.deploy.labels ?? [];
    t.is(labels.join(" ").replaceAll("tswarm.http.", ""), gives);
    t.deepEqual(conversion.commands, commands);
    const notes = conversion.notes.flatMap(({ kind, text }) => (kind === "remark" ? [] : text)).join("\n");
    t.regex(notes, lacks ?? /^$/);
    t.notRegex(notes + labels, /hush|apr1/);
    if (text === "") return;
    texts.set("/new.yml", text);
    const { services } = loadStack({ ...request, files: ["/0.yml", "/new.yml"] });
    t.truthy(parseHttpRouting(services.find(({ name }) => name === "web")?.spec.annotations?.labels ?? {}));
  });
}

test("what differs without being lost is remarked", (t) => {
  const labels = [
    A,
    "r.a.tls.domains[0].main=*.test",
    "r.a.priority=99",
    "r.b.rule=Host(`a.test`) && PathPrefix(`/admin`)",
    "r.b.middlewares=auth",
    AUTH,
  ];
  const stack = { services: { web: serviceWith([...labels, "s.a.loadbalancer.server.port=80"]) } };
  const readFile = (path: string) => Buffer.from(path === "/0.yml" ? JSON.stringify(stack) : "");
  const { notes } = convert(readComposeInput({ files: ["/0.yml"], env: {}, directory: "/", readFile }, []), ASSUMED);
  t.regex(
    notes.map(({ kind, text }) => `${kind} ${text}`).join("\n"),
    /^remark .*router b is skipped.*\nremark .*--dns-provider.*$/,
  );
});
