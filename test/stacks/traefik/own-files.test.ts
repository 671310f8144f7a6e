/** Tests what becomes of Traefik's own files: their routers, their Go templates and their settings. */
// biome-ignore-all lint/suspicious/noTemplateCurlyInString: these are variables of Compose files
import test from "ava";
import { Config, Service } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { convert } from "../../../src/stacks/traefik/convert.js";
import { readClusterInput, readComposeInput } from "../../../src/stacks/traefik/sources.js";

interface Case {
  readonly file: string;
  readonly name?: string;
  /** The labels without "tswarm.http.", by service. That of the stack is web, and its router has the middleware lan@file. */
  readonly gives: Readonly<Record<string, string>>;
  /** Fits the notes about what was not converted. Without it, there are none. */
  readonly lacks?: RegExp;
  readonly remarks?: RegExp;
}

const STACK = {
  services: {
    traefik: {
      image: "traefik:3",
      command: ["--entrypoints.websecure.address=:443", "--entrypoints.websecure.http.tls"],
      environment: ["ZONE=home.test", "PASSED"],
    },
    web: {
      labels: {
        "traefik.http.routers.web.rule": "Host(`a.test`)",
        "traefik.http.routers.web.middlewares": "lan@file",
        "traefik.http.services.web.loadbalancer.server.port": "80",
      },
    },
  },
};
const LAN = "http: { middlewares: { lan: { ipAllowList: { sourceRange: [10.0.0.0/8] } } } }";
const WEB = "host=a.test port=80 policy=lan";
const NAS = "host=nas.test upstream=http://192.0.2.1";
const site = (router: string, url = "http://192.0.2.1", rule = "Host(`nas.test`)") => `
http:
  services:
    nas:
      loadBalancer:
        servers:
          - url: "${url}"
  routers:
    nas:
      rule: "${rule}"
      service: nas
${router}
`;

const tomlSite = (router: string) => ({
  name: "/file.toml",
  file: `
[[http.services.nas.loadBalancer.servers]]
  url = "http://192.0.2.1"
[http.routers.nas]
  rule = "Host(\`nas.test\`)"
  service = "nas"
${router}
`,
});

const ASSUMED = { isPublic: true, publicEntryPoints: [] };

const CASES: Readonly<Record<string, Case>> = {
  "a router with its access rule": {
    file: site("      middlewares: [lan]"),
    gives: { web: WEB, "route-nas": `${NAS} policy=lan` },
    remarks: /keep these services in one stack only/,
  },
  "a URL that names a service": {
    file: site("", "http://traefik:8080"),
    gives: { traefik: "host=nas.test port=8080", web: WEB },
  },
  "a machine whose certificate is not checked": {
    file: `${site("", "https://192.0.2.1")}serversTransport: { insecureSkipVerify: true }`,
    gives: { web: WEB, "route-nas": "host=nas.test upstream=https://192.0.2.1 upstream-verify=false" },
  },
  "a machine whose certificate cannot be checked": {
    file: site("", "https://192.0.2.1"),
    gives: { web: WEB, "route-nas": "host=nas.test upstream=https://192.0.2.1" },
    lacks: /cannot be checked/,
  },
  "a machine that gets its own name as the host": {
    file: site("", "http://nas.lan:5000").replace("servers:", "passHostHeader: false\n        servers:"),
    gives: { web: WEB, "route-nas": "host=nas.test request-header.Host=nas.lan:5000 upstream=http://nas.lan:5000" },
  },
  "a service that is not at hand": {
    file: "http: { routers: { x: { rule: 'Host(`x.test`)', service: x@docker } } }",
    gives: { web: WEB },
    lacks: /router x is left out: its service was not found/,
  },
  "routers for TCP": { file: "tcp: { routers: { x: { service: x } } }", gives: { web: WEB }, lacks: /TCP/ },
  "a file of comments": { file: "# http:\n", gives: { web: WEB } },

  "variables of Traefik's service": {
    file: site("", 'http://{{ env "PASSED" }}.lan', 'Host(`nas.{{env "ZONE"}}`)'),
    gives: { web: WEB, "route-nas": "host=nas.home.test upstream=http://${PASSED:?}.lan" },
  },
  "a template in a comment": { file: site("      # {{ .Name }}"), gives: { web: WEB, "route-nas": NAS } },
  "a template in a host": {
    file: site("", undefined, 'Host(`nas.{{ env "OTHER" }}`)'),
    gives: { web: WEB, "route-nas": 'host=nas.{{ env "OTHER" }} upstream=http://192.0.2.1 policy=unconverted-nas' },
    lacks: /^service route-nas: router nas stays closed: it has a Go template$/,
  },
  "a template in a middleware": {
    file: site(
      "      middlewares: [x]\n  middlewares:\n    x:\n      basicAuth:\n        users:\n          - {{ .U }}",
    ),
    gives: { web: WEB, "route-nas": `${NAS} policy=unconverted-x` },
    lacks: /the middleware x@file has a Go template$/,
  },
  "a template in a middleware that no router has": {
    file: site("  middlewares:\n    x:\n      basicAuth:\n        users:\n{{ toYaml .Users | indent 10 }}"),
    gives: { web: WEB, "route-nas": NAS },
  },
  "a file that a template writes": {
    file: '{{ env "ROUTERS" }}',
    gives: { web: `${WEB},unconverted-web` },
    lacks: /may get the requests of the router \{\{template\}\}/,
  },
  "a template for the rule of a router with a middleware": {
    file: "http:\n  routers:\n    x:\n      rule: {{ .Rule }}\n      middlewares: [lan]",
    gives: { web: `${WEB},unconverted-web` },
    lacks: /may get the requests of the router x/,
  },
  "a template for the host of a protected path": {
    file: site("      middlewares: [x]", undefined, "Host(`a.{{ .Zone }}`) && PathPrefix(`/admin`)"),
    gives: {
      web: WEB,
      "route-nas":
        "host=a.test path=/admin upstream=http://192.0.2.1 path-match=starts-with policy=unconverted-x,unconverted-nas",
    },
    lacks: /it has a Go template/,
  },
  "branches with the same key": {
    file: site("{{ if .A }}\n      middlewares: [lan]\n{{- else }}\n      middlewares: []\n{{ end }}"),
    gives: { web: WEB, "route-nas": `${NAS} policy=lan,unconverted-nas` },
    lacks: /it has a Go template$/,
  },
  "a loop after a router": {
    file: site("{{ range $n := .All }}\n    r{{ $n }}:\n      rule: Host(`{{ $n }}.test`)\n{{ end }}"),
    gives: { web: WEB, "route-nas": NAS },
    lacks: /router r\{\{ \$n \}\} is left out/,
  },

  "a router in TOML": {
    ...tomlSite('middlewares = ["lan"]\npriority = 5\n[http.routers.nas.tls]'),
    gives: { web: WEB, "route-nas": `${NAS} policy=lan` },
  },
  "settings in TOML": {
    name: "/traefik.TOML",
    file: '[entryPoints.websecure.proxyProtocol]\ninsecure = false\ntrustedIPs = ["192.0.2.7", "10.0.0.0/8"]',
    gives: { web: WEB },
    remarks: /--proxy-protocol-from 192.0.2.7 --proxy-protocol-from 10.0.0.0\/8"/,
  },
  "comments in TOML": { name: "/file.toml", file: "# [http]\n", gives: { web: WEB } },
  "a variable in TOML": {
    name: "/file.toml",
    file: tomlSite("").file.replace("nas.test", 'nas.{{ env "ZONE" }}'),
    gives: { web: WEB, "route-nas": "host=nas.home.test upstream=http://192.0.2.1" },
  },
  "branches and a value of a template in TOML": {
    ...tomlSite(
      '{{ if .A }}\nmiddlewares = ["lan"]\n{{ else }}\nmiddlewares = []\n{{ end }}\nobservability.tracing = {{ .B }}',
    ),
    gives: { web: WEB, "route-nas": `${NAS} policy=lan,unconverted-nas` },
    lacks: /it has a Go template$/,
  },
  "a loop in TOML": {
    ...tomlSite('{{ range $n := .All }}\n[http.routers.r{{ $n }}]\nrule = "Host(`{{ $n }}.test`)"\n{{ end }}'),
    gives: { web: WEB, "route-nas": NAS },
    lacks: /router r\{\{ \$n \}\} is left out/,
  },
  "tables that a template writes": {
    name: "/file.toml",
    file: '[http.middlewares.x.compress]\n{{ env "ROUTERS" }}',
    gives: { web: `${WEB},unconverted-web` },
    lacks: /may get the requests of the router \{\{template\}\}/,
  },

  trustedIPs: {
    file: "entryPoints: { websecure: { forwardedHeaders: { trustedIPs: [192.0.2.0/24, '::1'] } } }",
    gives: { web: WEB },
    remarks: /trustedIPs, run "tsctl ingress enable --trusted-proxy 192.0.2.0\/24 --trusted-proxy ::1"/,
  },
  "the PROXY protocol": {
    file: "entryPoints: { websecure: { proxyProtocol: { trustedIPs: [192.0.2.7] } } }",
    gives: { web: WEB },
    remarks: /proxyProtocol.trustedIPs, run "tsctl ingress enable --proxy-protocol-from 192.0.2.7"/,
  },
  "the PROXY protocol from everybody": {
    file: "entryPoints: { websecure: { proxyProtocol: { insecure: true } } }",
    gives: { web: WEB },
    lacks: /^Traefik's proxyProtocol.insecure lets any client .* enable --proxy-protocol-from ADDRESS" with only/,
  },
  "the PROXY protocol from all addresses": {
    file: "entryPoints: { websecure: { proxyProtocol: { trustedIPs: [192.0.2.7, 0.0.0.0/0, '::/0'] } } }",
    gives: { web: WEB },
    lacks: /trustedIPs=0.0.0.0\/0 lets any .* enable --proxy-protocol-from 192.0.2.7 --proxy-protocol-from ADDRESS"/,
  },
  "forwarded headers from all addresses": {
    file: "entryPoints: { websecure: { forwardedHeaders: { trustedIPs: [0.0.0.0/0] } } }",
    gives: { web: WEB },
    remarks: /lets any client .* enable --trusted-proxy ADDRESS"/,
  },
  "error pages and other leftovers": {
    file: site(
      "      middlewares: [x, y]\n  middlewares:\n    x: { errors: { status: [404] } }\n    y: { headers: { isDevelopment: true } }",
    ),
    gives: { web: WEB, "route-nas": NAS },
    remarks: /x@file is left out, since it has no equivalent \(errors\)\n.*y@file loses options/,
  },
};

for (const [title, { file, name = "/file.yml", gives, lacks = /^$/, remarks = /^/ }] of Object.entries(CASES)) {
  test(title, (t) => {
    const texts: Record<string, string> = { "/stack.yml": JSON.stringify(STACK), "/lan.yml": LAN, [name]: file };
    const readFile = (path: string) => Buffer.from(texts[path] ?? "");
    const input = readComposeInput({ files: ["/stack.yml"], env: {}, directory: "/", readFile }, Object.keys(texts));
    const { services, notes } = convert(input, ASSUMED);
    const shown = services.map(({ subject, labels }) => [
      subject.source.name,
      input.variables.shown(labels.map(({ label, value }) => `${label.slice(12)}=${value}`).join(" ")),
    ]);
    t.deepEqual(Object.fromEntries(shown), gives);
    const textOf = (isRemark: boolean) =>
      notes.flatMap(({ kind, text }) => ((kind === "remark") === isRemark ? text : [])).join("\n");
    t.regex(textOf(false), lacks);
    t.regex(textOf(true), remarks);
  });
}

test("a TOML file that cannot be used gets one line, which does not quote it", (t) => {
  for (const [file, message] of [
    ['[http]\nusers = ["ann:hunter2" "bob"]', /^\/a\.toml:2: invalid TOML: (?!.*hunter2).*$/],
    ['defaultEntryPoints = ["http"]\n[entryPoints.http]\naddress = ":80"', /it has settings of Traefik 1/],
    ['[package]\nname = "a"', /it has no entry points, providers or routers/],
    [`${"a.".repeat(50_000)}a = 1`, /nested/],
  ] as const) {
    const texts: Record<string, string> = { "/stack.yml": JSON.stringify(STACK), "/a.toml": file };
    const readFile = (path: string) => Buffer.from(texts[path] ?? "");
    const request = { files: ["/stack.yml"], env: {}, directory: "/", readFile };
    t.throws(() => readComposeInput(request, ["/a.toml"]), { name: "StackFileError", message });
  }
});

test("a config of Traefik's service is TOML by the name under which it is mounted", (t) => {
  const configs = [
    { configId: "c1", target: { $case: "file", value: { name: "/etc/traefik/traefik.toml" } } } as const,
  ];
  const task = { runtime: { $case: "container", value: { image: "traefik:3", configs } } } as const;
  const all = [Service.fromPartial({ id: "s1", spec: { annotations: { name: "traefik" }, task } })];
  const data = Buffer.from('[entryPoints.web]\naddress = ":80"');
  const config = Config.fromPartial({ id: "c1", spec: { annotations: { name: "settings-2" }, data } });
  const request = { files: [], env: {}, directory: "/", readFile: () => Buffer.alloc(0) };
  const { sources, unread } = readClusterInput({ all, chosen: all, configs: [config] }, request, []);
  t.deepEqual([sources.at(-1)?.startup, unread], [[["entryPoints.web.address", ":80"]], []]);
});
