/** Checks that each error is one line with the file, the line, the key, the cause and what to write. */
// biome-ignore-all lint/suspicious/noTemplateCurlyInString: these texts are in the syntax of Compose.
import test from "ava";
import { ClientError } from "../../src/client/failure.js";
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
    'web.yaml:4: services.web.ports[0]: "80-81:80-82" maps 2 published ports to 3: the ranges must have the same length',
  ],
  ["ports: ['80:80', '80:81']", "web.yaml:4: services.web.ports[1]: port 80/tcp is published by service web already"],
  [
    "ports: ['80:80']\ndeploy: {endpoint_mode: dnsrr}",
    "web.yaml:4: services.web.ports[0]: endpoint_mode: dnsrr has no address for the port: write it with target, published and mode: host",
  ],
  [
    "ports: [99999]",
    'web.yaml:4: services.web.ports[0]: "99999" is not a port from 1 to 65535 or a port mapping such as 8080:80',
  ],
  [
    "ports: [80:80/http]",
    'web.yaml:4: services.web.ports[0]: "80:80/http" has an unknown protocol: use tcp, udp or sctp',
  ],
  ["ports: [{published: 80}]", "web.yaml:4: services.web.ports[0]: the port has no target: write target: 80"],
  [
    "ports: {80: 80}",
    "web.yaml:4: services.web.ports: this is no list: write each entry in a line of its own, as - ENTRY",
  ],
  ["deploy: {replica: 3}", "web.yaml:4: services.web.deploy.replica: there is no such key: write replicas"],
  ["enviroment: {A: 1}", "web.yaml:4: services.web.enviroment: there is no such key: write environment"],
  ["Volumes: [a]", "web.yaml:4: services.web.Volumes: there is no such key: write volumes"],
  ["nonsense: 1", "web.yaml:4: services.web.nonsense: there is no such key"],
  ["deploy: {replicas: two}", 'web.yaml:4: services.web.deploy.replicas: "two" is no whole number of at least 0'],
  [
    "deploy: {mode: daemon}",
    'web.yaml:4: services.web.deploy.mode: "daemon" is not one of replicated, global, replicated-job, global-job',
  ],
  [
    "deploy: {mode: global, replicas: 2}",
    "web.yaml:4: services.web.deploy.replicas: a global service has one task on each node: leave the replicas out",
  ],
  [
    "stop_grace_period: 10",
    'web.yaml:4: services.web.stop_grace_period: "10" is no duration: write numbers with units, such as 500ms, 10s or 1m30s',
  ],
  [
    "deploy: {resources: {limits: {memory: lots}}}",
    'web.yaml:4: services.web.deploy.resources.limits.memory: "lots" is no size: write a number with a unit b, k, m, g or t, such as 64M',
  ],
  [
    "deploy: {placement: {constraints: [node.role=manager]}}",
    'web.yaml:4: services.web.deploy.placement.constraints[0]: "node.role=manager" is no constraint: write KEY == VALUE or KEY != VALUE, such as node.role == worker',
  ],
  ["tty: maybe", 'web.yaml:4: services.web.tty: "maybe" is neither true nor false'],
  [
    "networks: [back]",
    "web.yaml:4: services.web.networks[0]: there is no network back: write back: below networks: at the end of the file",
  ],
  [
    "secrets: [pw]",
    "web.yaml:4: services.web.secrets[0]: there is no secret pw: write pw: below secrets: at the end of the file",
  ],
  [
    "volumes: [data:/data]",
    "web.yaml:4: services.web.volumes[0]: there is no volume data: write data: below volumes:, or ./data for a folder",
  ],
  [
    "volumes: [data:data]",
    'web.yaml:4: services.web.volumes[0]: "data:data" is no mount: write SOURCE:TARGET, such as ./data:/data, or only TARGET',
  ],
  [
    "volumes: ['C:\\data:/data']",
    'web.yaml:4: services.web.volumes[0]: "C:\\\\data:/data" is a path of Windows, which no node has: write the path on the nodes',
  ],
  ["tty: ${TTY}", 'web.yaml:4: services.web.tty: "" (from ${TTY}) is neither true nor false'],
  [
    "cap_add: [NET]",
    'web.yaml:4: services.web.cap_add[0]: "NET" is no capability: write one such as NET_ADMIN, or ALL',
  ],
  ["command: sh -c 'x", "web.yaml:4: services.web.command: the command ends within a quotation, or with a backslash"],
  ["image: Nginx", "web.yaml:4: services.web.image: the key stands here a second time: leave one out"],
  ["env_file: x.env", "web.yaml:4: services.web.env_file: cannot read x.env: there is no such file"],
  ["hostname: [a]", "web.yaml:4: services.web.hostname: this is a list, no text"],
  ["extends: api", "web.yaml:4: services.web.extends: there is no service api"],
  ["extends: web", "web.yaml:4: services.web.extends: more than 20 services extend each other"],
  [
    "working_dir: ${DIR:?say where}",
    "web.yaml:4: services.web.working_dir: the text needs the variable DIR: say where",
  ],
  ["\ttty: true", "web.yaml:4: a tab indents this line: YAML takes spaces only"],
];

for (const [keys, message] of KEYS) {
  test(`${JSON.stringify(keys)}: ${message}`, (t) => {
    const error = t.throws(() => loadKeys(keys), { instanceOf: ClientError });
    t.is(error?.message, message);
  });
}

/** Whole files that are wrong, and the message about them. */
const FILES: readonly (readonly [text: string, message: string])[] = [
  ["", "web.yaml: this is no Compose file: it has no services: at the beginning of a line"],
  ["services:", "web.yaml: there are no services: write services: with one below"],
  ["services: {web: }", "web.yaml:1: services.web: the service is empty: write image: NAME below it, indented"],
  ["services: {web: {command: x}}", "web.yaml:1: services.web: the service has no image: write image: NAME"],
  [
    "services:\n  web:\n    build: .",
    "web.yaml:2: services.web: the service has no image: a cluster does not build images: build and push it, then write image: NAME",
  ],
  [
    "services: {web: {image: Nginx}}",
    'web.yaml:1: services.web.image: "Nginx" has upper-case letters in its name: a repository\'s name is lower-case',
  ],
  [
    "services: {my.web: {image: nginx}}",
    "web.yaml:1: services.my.web: the service cannot be called shop_my.web: use up to 63 letters, digits, - and _, with a letter or digit at the end",
  ],
  [
    "services:\nweb:\n  image: nginx",
    "web.yaml:2: web: this is a service, which belongs below services: indent it there",
  ],
  [
    "services:\n  web:\n    image: nginx\n    environment:\n      - A: 1",
    "web.yaml:5: services.web.environment[0]: the entry is an object: write - KEY=VALUE, or KEY: VALUE without the dash",
  ],
  [
    "services:\n  web:\n    ports:\n      - 80:80\n     - 81:81",
    "web.yaml:5: the indentation fits no line above: keys of one object, and entries of one list, begin in the same column",
  ],
  [
    "services:\n  web:\n    deploy:\n    replicas: 3",
    "web.yaml:4: services.web.replicas: the key belongs below deploy: indent it there",
  ],
  [
    "services:\n  a: {image: a, ports: ['80:80']}\n  b: {image: b, ports: ['80:80/udp', '80:8080']}",
    "web.yaml:3: services.b.ports[1]: port 80/tcp is published by service a already",
  ],
  ["service: {}", "web.yaml:1: service: there is no such key: write services"],
  [
    "services:\n  web:\n    image: nginx\n   tty: true",
    "web.yaml:4: the indentation fits no line above: keys of one object, and entries of one list, begin in the same column",
  ],
  [
    "services:\n  web:\n    image nginx\n    tty: true",
    "web.yaml:3: a key has no colon, or a text continues where a key belongs: write KEY: VALUE",
  ],
  ["services:\n  web:\n    image: nginx: latest", "web.yaml:3: two colons stand in one line: put the value in quotes"],
  ["services:\n  web: *web", "web.yaml:2: services.web: there is no anchor &web above"],
  [
    "services:\n  web:\n    image: @web",
    "web.yaml:3: a value begins with a character that has a meaning in YAML: put the value in quotes",
  ],
  [
    "services: {web: {image: nginx}}\nsecrets: {pw: }",
    "web.yaml:2: secrets.pw: the secret has no content: write file: PATH, or external: true when it exists already",
  ],
  [
    "services: {web: {image: nginx}}\nsecrets: {pw: {environment: PW}}",
    "web.yaml:2: secrets.pw.environment: the variable PW is not set",
  ],
  [
    "services: {web: {image: nginx}}\nconfigs: {c: {content: ''}}",
    "web.yaml:2: configs.c: the config is empty, which the cluster does not allow",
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
