/** Turns an application's settings into the user's files, and into the command that deploys them. */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { ServiceSpec } from "../../../src/api/generated/docker/swarmkit/v1/specs.js";
import { directoryVolumeName } from "../../../src/model/volumes/volume-directories.js";
import { DATA_PATH, IMAGES, passwordLine } from "../application.js";
import { NAMES, type Name, type Settings } from "./story.js";

export const PATIENCE = ["--timeout", "2m"] as const;
export const EVERYBODY = "0.0.0.0/0,::/0";
const ROLLS_BACK = { update_config: { failure_action: "rollback" } };
const ON_WORKERS = "node.role==worker";

export function portOf(name: Name): number {
  return 8080 + NAMES.indexOf(name);
}

export function clientAddress(client: number): string {
  return `203.0.113.${client}`;
}

export function passwordText(password: number): string {
  return passwordLine(`p${password}`);
}

/** It is not the port of the route, so that each of the two can be open while the other is restricted. */
const TARGET = 81;

export function volumeOf(name: Name, { data }: Settings): string {
  return data === "folder" ? directoryVolumeName(`/srv/${name}`) : `${name}_data`;
}

/** Names the service that has the data. */
export function writerOf(name: Name): string {
  return name === "solo" ? name : `${name}_db`;
}

/** Writes the files of a stack or a project. @returns the words of tsctl that deploy them */
export function stackDeployment(name: Name, settings: Settings, directory: string): readonly string[] {
  const { version, dbVersion, replicas, port, data, hasRoute, password } = settings;
  const folder = join(directory, name);
  mkdirSync(folder, { recursive: true });
  writeFileSync(join(folder, "users"), `${passwordText(password)}\n`);
  const web = {
    image: IMAGES.other,
    environment: { VERSION: `v${version}` },
    ports: port === "none" ? [] : [{ target: TARGET, published: portOf(name), mode: port }],
    deploy: { replicas, labels: accessLabels(name, settings, "users"), ...(name === "wiki" && ROLLS_BACK) },
  };
  const db = {
    image: IMAGES.db,
    environment: { VERSION: `v${dbVersion}` },
    volumes: [`${data === "folder" ? `/srv/${name}` : "data"}:${DATA_PATH}`],
    deploy: { replicas: 1, labels: dataLabels(settings), placement: { constraints: [ON_WORKERS] } },
  };
  const always = name === "blog" && { restart: "always" };
  const content = {
    services: { web: { ...web, ...always }, ...(data !== "none" && { db: { ...db, ...always } }) },
    volumes: data === "volume" ? { data: {} } : {},
    secrets: hasRoute && password ? { users: { file: join(folder, "users") } } : {},
  };
  const file = join(folder, "compose.yaml");
  writeFileSync(file, JSON.stringify(content));
  const flags = ["--resolve-image", "never", "--verify", "3s", ...PATIENCE];
  return name === "blog" ? ["up", "--file", file, ...flags] : ["stack", "deploy", ...flags, "-c", file, name];
}

/** @param present the service as the cluster has it @returns the words of tsctl that create or update `solo` */
export function serviceDeployment(settings: Settings, present: ServiceSpec | undefined): readonly string[] {
  const { version, port, data, password } = settings;
  const labels = { ...accessLabels("solo", settings, `p${password}`), ...dataLabels(settings) };
  const each = (flag: string, values: readonly string[]): string[] => values.flatMap((value) => [flag, value]);
  const pairs = Object.entries(labels).map(([key, value]) => `${key}=${value}`);
  const ports = port === "none" ? [] : [`published=${portOf("solo")},target=${TARGET},mode=${port}`];
  if (!present) {
    const source = data === "folder" ? "type=bind,source=/srv/solo" : "source=solo_data";
    return [
      ...["service", "create", ...PATIENCE, "--name", "solo", "--env", `VERSION=v${version}`],
      ...each("--label", pairs),
      ...each("--publish", ports),
      ...(data === "none" ? [] : ["--mount", `${source},target=${DATA_PATH}`, "--constraint", ON_WORKERS]),
      ...["--no-resolve-image", "--image", data === "none" ? IMAGES.other : IMAGES.db],
    ];
  }
  const dropped = Object.keys(present.annotations!.labels).filter((key) => ACCESS_LABEL.test(key) && !(key in labels));
  return [
    ...["service", "update", ...PATIENCE, "--replicas", "1", "--env-add", `VERSION=v${version}`],
    ...each("--label-rm", dropped),
    ...each("--label-add", pairs),
    ...(present.endpoint?.ports.length ? ["--publish-rm", String(TARGET)] : []),
    ...each("--publish-add", ports),
    "solo",
  ];
}

export const ACCESS_LABEL = /^tswarm\.(http\.|allow-from|publish-on)/;

function accessLabels(name: Name, settings: Settings, secret: string): Readonly<Record<string, string>> {
  const { port, isPortLocal, portClient, hasRoute, routeClient, password, data } = settings;
  return {
    ...(port !== "none" && {
      ...(isPortLocal && { "tswarm.publish-on": `127.0.0.1:${portOf(name)}` }),
      // A database's port is private unless a list opens it.
      ...(name === "solo" && data !== "none" && { "tswarm.allow-from": EVERYBODY }),
      ...(portClient > 0 && { "tswarm.allow-from": clientAddress(portClient) }),
    }),
    ...(hasRoute && {
      "tswarm.http.host": `${name}.test`,
      "tswarm.http.port": "80",
      "tswarm.http.certificate": "none",
      ...(routeClient > 0 && { "tswarm.http.allow": clientAddress(routeClient) }),
      ...(password > 0 && { "tswarm.http.basic-auth": `secret:${secret}` }),
    }),
  };
}

function dataLabels({ data, isBackedUp }: Settings): Readonly<Record<string, string>> {
  return {
    ...(data === "folder" && { "tswarm.volume.pin": DATA_PATH }),
    ...(isBackedUp && { "tswarm.backup.schedule": "*/2 * * * *" }),
  };
}
