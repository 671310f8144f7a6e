/** Generates Compose projects whose containers report what they see. */
import { makeImage } from "../../../scripts/fabric/image.js";
import { DOTENV, type Draw } from "./draw.js";

export interface Project {
  readonly files: Readonly<Record<string, string>>;
  readonly services: readonly Service[];
}

export interface Service {
  readonly name: string;
  /** Whether it exits with 0 by itself. */
  readonly isSeed: boolean;
  readonly restart: string | undefined;
  /** With which the test ends it once. */
  readonly exitCode: number;
  /** The names that it tries to reach. */
  readonly calls: readonly string[];
}

/** It takes a second to be ready, so that a service that starts too early misses the file of its dependency. */
const PROBE = `#!/bin/sh
{
  printf '<%s>' "$@"; echo; pwd; id -u; id -g
  for name in V1 V2 V3 V4 V5 V6 SET DOT NONE; do eval "printf '%s=%s\\n' $name \\"\\\${$name-unset}\\""; done
  for other in $AWAITS; do ls /shared/$other.ready; done
  for file in $(find /mnt -type f | sort); do stat -c '%n %a' $file; cat $file; done
  for file in /run/secrets/* /note; do echo $file; cat $file; done
  awk '$2 ~ "^/mnt" { print $2, substr($4, 1, 2) }' /proc/mounts | sort
} >/shared/$ME.report 2>&1
echo $ME >/tmp/name
httpd -p 8000 -h /tmp
echo started >>/shared/$ME.starts
sleep 1
touch /shared/$ME.ready
[ $IS_SEED = true ] && exit 0
until [ -s /shared/$ME.exit ]; do sleep 0.3; done
code=$(cat /shared/$ME.exit)
rm -f /shared/$ME.exit
exit $code
`;

export function probeImage(): Buffer {
  const config = { Entrypoint: ["/probe", "entry"], Cmd: ["/probe", "cmd"], Env: ["V1=image"], StopSignal: "SIGKILL" };
  return makeImage({ tags: ["probe:1"], files: { "/probe": PROBE }, config });
}

/** `watcher` lets the test read the reports. The restarts of `clock` show that others have had the time for theirs. */
const COMMON = `
networks: { meet.example: { driver: bridge } }
volumes: { shared: }
secrets: { key: { file: key }, empty: { file: empty } }
configs: { note: { content: "$DOT {{ title }}" } }
services:
  watcher:
    image: probe:1
    entrypoint: sh -c 'chmod 777 /shared; touch /open; exec sleep 10000'
    healthcheck: { test: test -e /open, interval: 1s, retries: 100 }
    labels: { probe: watcher }
    volumes: [shared:/shared]
  clock: { image: probe:1, restart: always, environment: { ME: clock, IS_SEED: false }, volumes: [shared:/shared] }
`;
const NAMES = ["db", "seed", "api.v1", "web_app"];
const MOUNTS = [
  "./conf:/mnt/conf:ro",
  "./conf/run.sh:/mnt/run.sh:ro",
  "./one.ini:/mnt/one.ini",
  "./data:/mnt/data",
  "/mnt/own",
];

export function drawProject(project: string, draw: Draw): Project {
  const files: Record<string, string> = {
    "compose.yaml": COMMON,
    "compose.override.yaml": "services:\n",
    ".env": DOTENV,
    key: draw.text(),
    empty: "",
    "one.ini": draw.text(),
    "conf/run.sh": "#!/bin/sh\n",
    "conf/deep/a.conf": draw.text(),
  };
  const calls = NAMES.filter((name) => name !== "seed").flatMap((name) => [
    ...["", "-box", "-host", "-alias", `.${project}_default`, `.${project}_meet.example`].map((end) => name + end),
    `${project}-${name}-1`,
  ]);
  const linkers: string[] = [];
  const ofLinks = ["db-1"];
  const services = NAMES.map((name, at) => {
    const isSeed = name === "seed";
    const restart = draw.one([undefined, "no", "on-failure", ...(isSeed ? [] : ["always", "unless-stopped"])]);
    const awaited = draw.some(NAMES.slice(0, at));
    const conditionOf = (other: string) => (other === "seed" ? "service_completed_successfully" : "service_healthy");
    const optional = {
      container_name: `${name}-box`,
      hostname: `${name}-host`,
      user: "1000:50",
      working_dir: "/tmp",
      platform: "$EMPTY",
      entrypoint: draw.one([[], "", draw.command()]),
      command: draw.command(),
      secrets: draw.some(["key", "empty"]),
      configs: ["note"],
      networks: { "meet.example": { aliases: [`${name}-alias`] }, ...draw.one([{}, { default: {} }]) },
      ...(at > 0 && { links: [`db:${name}-link`], volumes_from: ["db"] }),
    };
    const keys = {
      ...Object.fromEntries(draw.some(Object.entries(optional))),
      image: "probe:1",
      restart,
      labels: { probe: name },
      // Unknown names fail at once, and no query leaves the container.
      dns: "127.0.0.1",
      env_file: `${name}.env`,
      environment: { ME: name, IS_SEED: isSeed, AWAITS: awaited.join(" ") },
      volumes: ["shared:/shared", ...draw.some(MOUNTS)],
      depends_on: Object.fromEntries(
        ["watcher", ...awaited].map((other) => [other, { condition: conditionOf(other) }]),
      ),
      ...(!isSeed && { healthcheck: { test: `test -e /shared/${name}.ready`, interval: "1s", retries: 100 } }),
    };
    if ("links" in keys) linkers.push(name);
    if (name === "db" && "container_name" in keys) ofLinks.push(`${project}-db-1`);
    files[`${name}.env`] = draw.envFile();
    files["compose.yaml"] += `  ${name}: ${JSON.stringify(keys)}\n`;
    files["compose.override.yaml"] += `  ${name}: { environment: ${draw.environment()} }\n`;
    return { name, isSeed, restart, exitCode: draw.one([0, 3]), calls: [...calls, "db-1", `${name}-link`] };
  });
  // The reference lists this difference: a service without the link has its names too.
  for (const one of services) {
    if (linkers.length > 0 && !linkers.includes(one.name))
      one.calls = one.calls.filter((call) => !ofLinks.includes(call));
  }
  return { files, services };
}
