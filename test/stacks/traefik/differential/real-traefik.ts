/** Runs the real Traefik with its providers for Swarm and for files. A small server gives it the services, as an engine does. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";
import { until } from "../../../../scripts/fabric/poll.js";
import { BUILD } from "../../../../src/host/installation.js";
import { type Configuration, DOOR, SERVER, type Setup, TASK_PORT, ZONE } from "./configurations.js";

export const TRAEFIK = join(BUILD, "traefik");
const READY = "127.0.0.1:9000";

/** Returns the contents of a file for Traefik, which refuses an empty section. */
export function dynamicFile(files: readonly Partial<Configuration["file"]>[]): string {
  const all = [{ middlewares: DOOR }, ...files] as typeof files;
  const sections = (["routers", "middlewares", "services"] as const)
    .map((key) => [key, Object.assign({}, ...all.map((file) => file[key]))])
    .filter(([, parts]) => Object.keys(parts).length > 0);
  return JSON.stringify({ http: Object.fromEntries(sections) });
}

/** @returns what ends it */
export async function startTraefik(
  directory: string,
  setup: Setup,
  configurations: readonly Configuration[],
): Promise<() => Promise<void>> {
  // This router answers once both providers have delivered.
  const ready = {
    ...ZONE,
    "traefik.enable": "true",
    "traefik.http.services.ready.loadbalancer.server.port": String(TASK_PORT),
    "traefik.http.routers.ready.rule": "Path(`/`)",
    "traefik.http.routers.ready.entrypoints": "ready",
    "traefik.http.routers.ready.middlewares": "door@file",
  };
  const services = Object.entries(Object.assign({ ready }, ...configurations.map((one) => one.services)));
  const answers: Readonly<Record<string, unknown>> = {
    version: { ApiVersion: "1.44", Version: "25.0.0" },
    networks: [{ Id: "n1", Name: "web", Scope: "swarm" }],
    services: services.map(([Name, Labels]) => ({ ID: Name, Spec: { Name, Labels, EndpointSpec: { Mode: "vip" } } })),
    tasks: [
      {
        ID: "t1",
        Status: { State: "running" },
        NetworksAttachments: [{ Network: { ID: "n1" }, Addresses: [`${SERVER}/32`] }],
      },
    ],
  };
  const engine = createServer(({ url = "" }, response) => {
    response.setHeader("api-version", "1.44").setHeader("content-type", "application/json");
    response.end(JSON.stringify(answers[/(\w+)(?:\?|$)/.exec(url)?.[1] ?? ""] ?? {}));
  });
  const socket = join(directory, "engine.sock");
  const file = join(directory, "dynamic.yml");
  await once(engine.listen(socket), "listening");
  writeFileSync(file, dynamicFile(configurations.map((one) => one.file)));
  const flags = [
    ...setup.flags,
    `entrypoints.ready.address=${READY}`,
    "global.checknewversion=false",
    `providers.swarm.endpoint=unix://${socket}`,
    `providers.file.filename=${file}`,
    "providers.file.watch=false",
    "providers.providersthrottleduration=1ms",
  ];
  const command = ["--pdeathsig", "KILL", TRAEFIK, ...flags.map((flag) => `--${flag}`)];
  const child = spawn("setpriv", command, { cwd: directory, stdio: ["ignore", "pipe", "inherit"] });
  const closed = once(child, "close");
  let log = "";
  child.stdout.on("data", (text) => (log += text));
  const stop = async (): Promise<void> => {
    child.kill("SIGKILL");
    await closed;
    engine.closeAllConnections();
    await new Promise((resolve) => engine.close(resolve));
  };
  const isReady = async () => (await fetch(`http://${READY}/`).catch(() => undefined))?.status === 401;
  await until("Traefik has its routers", isReady).catch(async (error: Error) => {
    await stop();
    throw new Error(`${error.message}\n${log}`);
  });
  return stop;
}
