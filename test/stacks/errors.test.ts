/** Checks that each error is one line with the file, the line, the key, the cause and what to write. */
// biome-ignore-all lint/suspicious/noTemplateCurlyInString: these texts are in the syntax of Compose.
import test from "ava";
import { ClientError } from "../../src/operations/failure.js";
import { loadKeys, loadText } from "./load-text.js";

/** Invalid keys of a service, starting in line 4, with the expected messages. */
const KEYS: readonly (readonly [keys: string, message: string])[] = [
  [
    'ports: ["80:x"]',
    'web.yaml:4: services.web.ports[0]: "80:x" is not a port from 1 to 65535 or a port mapping such as 8080:80',
  ],
  [
    "ports:\n  - 80:80\n  - 80:80:80:80",
    'web.yaml:6: services.web.ports[1]: "80:80:80:80" is not a port from 1 to 65535 or a port mapping such as 8080:80',
  ],
  [
    "ports: ['80-81:80-82']",
    'web.yaml:4: services.web.ports[0]: "80-81:80-82" maps 2 published ports to 3; the ranges must have the same length',
  ],
  ["ports: ['80:80', '80:81']", "web.yaml:4: services.web.ports[1]: port 80/tcp is already published by service web"],
  [
    "ports: ['80:80']\ndeploy: {endpoint_mode: dnsrr}",
    'web.yaml:4: services.web.ports[0]: "endpoint_mode: dnsrr" does not support ingress ports; write the port with "target:", "published:" and "mode: host"',
  ],
  [
    "ports: [99999]",
    'web.yaml:4: services.web.ports[0]: "99999" is not a port from 1 to 65535 or a port mapping such as 8080:80',
  ],
  [
    "ports: [80:80/http]",
    'web.yaml:4: services.web.ports[0]: "80:80/http" has an unknown protocol; use tcp, udp or sctp',
  ],
  [
    "ports: [{published: 80}]",
    'web.yaml:4: services.web.ports[0]: the port has no target; add a line such as "target: 80"',
  ],
  ["ports: {80: 80}", 'web.yaml:4: services.web.ports: must be a list; put each entry on its own line, as "- ENTRY"'],
  ["deploy: {replica: 3}", "web.yaml:4: services.web.deploy.replica: unknown key; did you mean replicas?"],
  ["enviroment: {A: 1}", "web.yaml:4: services.web.enviroment: unknown key; did you mean environment?"],
  ["Volumes: [a]", "web.yaml:4: services.web.Volumes: unknown key; did you mean volumes?"],
  ["nonsense: 1", "web.yaml:4: services.web.nonsense: unknown key"],
  ["deploy: {replicas: two}", 'web.yaml:4: services.web.deploy.replicas: "two" is not an integer of at least 0'],
  [
    "deploy: {mode: daemon}",
    'web.yaml:4: services.web.deploy.mode: "daemon" is not one of replicated, global, replicated-job, global-job',
  ],
  [
    "deploy: {mode: global, replicas: 2}",
    'web.yaml:4: services.web.deploy.replicas: a global service has one task on each node; remove "replicas:"',
  ],
  [
    "stop_grace_period: 10",
    'web.yaml:4: services.web.stop_grace_period: "10" is not a duration; use a number with a unit, such as 500ms, 10s or 1m30s',
  ],
  [
    "deploy: {resources: {limits: {memory: lots}}}",
    'web.yaml:4: services.web.deploy.resources.limits.memory: "lots" is not a size; use a number with a unit b, k, m, g or t, such as 64M',
  ],
  [
    "deploy: {placement: {constraints: [node.role=manager]}}",
    'web.yaml:4: services.web.deploy.placement.constraints[0]: "node.role=manager" is not a constraint; use KEY == VALUE or KEY != VALUE, such as node.role == worker',
  ],
  ["tty: maybe", 'web.yaml:4: services.web.tty: "maybe" is not true or false'],
  [
    "networks: [back]",
    'web.yaml:4: services.web.networks[0]: network back is not defined; add "back:" under the top-level key "networks:"',
  ],
  [
    "secrets: [pw]",
    'web.yaml:4: services.web.secrets[0]: secret pw is not defined; add "pw:" under the top-level key "secrets:"',
  ],
  [
    "volumes: [data:/data]",
    'web.yaml:4: services.web.volumes[0]: volume data is not defined; add "data:" under the top-level key "volumes:", or write ./data if you mean a directory',
  ],
  [
    "volumes: [data:data]",
    'web.yaml:4: services.web.volumes[0]: "data:data" is not a valid mount; use SOURCE:TARGET, such as ./data:/data, or only TARGET',
  ],
  [
    "volumes: ['C:\\data:/data']",
    'web.yaml:4: services.web.volumes[0]: "C:\\\\data:/data" is a Windows path; use the path on the Linux nodes',
  ],
  ["tty: ${TTY}", 'web.yaml:4: services.web.tty: "" (from ${TTY}) is not true or false'],
  [
    "cap_add: [NET]",
    'web.yaml:4: services.web.cap_add[0]: "NET" is not a capability; use a name such as NET_ADMIN, or ALL',
  ],
  ["command: sh -c 'x", "web.yaml:4: services.web.command: the command has an unclosed quote or a trailing backslash"],
  ["image: Nginx", "web.yaml:4: services.web.image: duplicate key; remove one"],
  ["env_file: x.env", "web.yaml:4: services.web.env_file: cannot read x.env: no such file or directory"],
  ["hostname: [a]", "web.yaml:4: services.web.hostname: must be a string, not a list"],
  ["extends: api", "web.yaml:4: services.web.extends: service api is not defined"],
  ["extends: web", "web.yaml:4: services.web.extends: more than 20 services extend each other"],
  [
    "working_dir: ${DIR:?say where}",
    "web.yaml:4: services.web.working_dir: the value needs the variable DIR: say where",
  ],
  ["\ttty: true", "web.yaml:4: the line is indented with a tab, but YAML allows only spaces"],
];

for (const [keys, message] of KEYS) {
  test(`${JSON.stringify(keys)}: ${message}`, (t) => {
    const error = t.throws(() => loadKeys(keys), { instanceOf: ClientError });
    t.is(error?.message, message);
  });
}

/** Whole files that are wrong, and the message about them. */
const FILES: readonly (readonly [text: string, message: string])[] = [
  ["", 'web.yaml: not a Compose file, because it has no top-level key "services:"'],
  ["services:", 'web.yaml: no services are defined; add at least one under "services:"'],
  ["services: {web: }", 'web.yaml:1: services.web: the service is empty; add "image: NAME" under it, indented'],
  ["services: {web: {command: x}}", 'web.yaml:1: services.web: the service has no image; add "image: NAME"'],
  [
    "services:\n  a_-b:\n    build: .",
    'web.yaml:2: services.a_-b: shop_a_-b is not valid as the name of the built image; add "image: NAME"',
  ],
  [
    "services: {web: {image: Nginx}}",
    'web.yaml:1: services.web.image: "Nginx" has uppercase letters, but a repository name must be lowercase',
  ],
  [
    "services: {my.web: {image: nginx}}",
    "web.yaml:1: services.my.web: invalid service name shop_my.web; use up to 63 letters, digits, - and _, with a letter or digit at the end",
  ],
  ["services:\nweb:\n  image: nginx", 'web.yaml:2: web: a service must be defined under "services:"; indent it there'],
  [
    "services:\n  web:\n    image: nginx\n    environment:\n      - A: 1",
    'web.yaml:5: services.web.environment[0]: the entry must not be a mapping; write "- KEY=VALUE", or "KEY: VALUE" without the dash',
  ],
  [
    "services:\n  web:\n    ports:\n      - 80:80\n     - 81:81",
    "web.yaml:5: bad indentation; the keys of a mapping and the entries of a list must start in the same column",
  ],
  [
    "services:\n  web:\n    deploy:\n    replicas: 3",
    'web.yaml:4: services.web.replicas: the key belongs under "deploy:"; indent it there',
  ],
  [
    "services:\n  a: {image: a, ports: ['80:80']}\n  b: {image: b, ports: ['80:80/udp', '80:8080']}",
    "web.yaml:3: services.b.ports[1]: port 80/tcp is already published by service a",
  ],
  ...[
    "ports: [80:80\n    tty: true",
    "ports: [\n      80:80,\n    tty: true",
    "command: [a, [b]",
    'ports: ["80"\n\n  db: {}',
  ].map((keys): [string, string] => [
    `services:\n  web:\n    dns: [a]\n    ${keys}\n`,
    "web.yaml:4: the [ in this line is not closed; add ], or indent the lines that continue it",
  ]),
  [
    "services:\n  web: { image: a, ports: [80]\n  db: { image: b }",
    "web.yaml:2: the { in this line is not closed; add }, or indent the lines that continue it",
  ],
  [
    'services:\n  web:\n    command: ["a, b]\n    tty: true',
    "web.yaml:4: a colon, a comma, a bracket or a closing quote is missing, in this line or above",
  ],
  ["service: {}", "web.yaml:1: service: unknown key; did you mean services?"],
  [
    "services:\n  web:\n    image: nginx\n   tty: true",
    "web.yaml:4: bad indentation; the keys of a mapping and the entries of a list must start in the same column",
  ],
  [
    "services:\n  web:\n    image nginx\n    tty: true",
    'web.yaml:3: a key has no colon, or a value continues where a key is expected; write "KEY: VALUE"',
  ],
  ["services:\n  web:\n    image: nginx: latest", "web.yaml:3: the line has two colons; quote the value"],
  ["services:\n  web: *web", "web.yaml:2: services.web: anchor &web is not defined above"],
  ["services:\n  web:\n    image: @web", "web.yaml:3: the value starts with a reserved YAML character; quote it"],
  [
    "services: {web: {image: nginx}}\nsecrets: {pw: }",
    'web.yaml:2: secrets.pw: the secret has no content; add "file: PATH", or "external: true" if it already exists in the cluster',
  ],
  [
    "services: {web: {image: nginx}}\nsecrets: {pw: {environment: PW}}",
    "web.yaml:2: secrets.pw.environment: the variable PW is not set",
  ],
  [
    "services: {web: {image: nginx}}\nconfigs: {c: {content: ''}}",
    "web.yaml:2: configs.c: the config must not be empty",
  ],
  [
    "services: {web: {image: nginx, networks: [pay]}}\nnetworks: {pay: {driver_opts: {encrypted: maybe}}}",
    'web.yaml:2: networks.pay.driver_opts: option encrypted: "maybe" is neither true nor false',
  ],
];

for (const [text, message] of FILES) {
  test(`${JSON.stringify(text)}: ${message}`, (t) => {
    const error = t.throws(() => loadText(text), { instanceOf: ClientError });
    t.is(error?.message, message);
  });
}

test("no error quotes what may be a secret", (t) => {
  const secret = "s3cret";
  const files = [
    `services: {web: {image: nginx, environment: ["${secret}=\${"]}}`,
    `services: {web: {image: nginx, environment: [["${secret}"]]}}`,
    `services: {web: {image: nginx, environment: {PW: {x: ${secret}}}}}`,
    `services: {web: {image: nginx, environment: ["=${secret}"]}}`,
    `services:\n  web:\n    environment:\n      PW: "${secret}\n    image: nginx`,
    `services:\n  web:\n    environment:\n      PW: '${secret}' ${secret}\n    image: nginx`,
    `services:\n  web:\n    environment:\n      PW: "\\${secret}"\n    image: nginx`,
    `services:\n  web:\n    environment:\n      PW: |${secret}\n    image: nginx`,
    `services:\n  web:\n    environment:\n      PW: @${secret}\n    image: nginx`,
    `services:\n  web:\n    environment:\n      PW: {${secret}\n    image: nginx`,
    `services:\n  web:\n    environment:\n      PW ${secret}\n    image: nginx`,
    `services: {web: {image: nginx}}\nconfigs: {c: {content: {a: ${secret}}}}`,
  ];
  for (const file of files) {
    const error = t.throws(() => loadText(file), { instanceOf: ClientError }, file);
    t.notRegex(error?.message ?? "", /3cret/);
    t.notRegex(error?.message ?? "", /\n/);
  }
});
