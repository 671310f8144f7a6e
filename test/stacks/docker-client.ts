/** Records the requests with which the real docker client deploys a Compose file, since it is the client that turns such files into objects. */
import { mkdtempSync, rmSync } from "node:fs";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { execa } from "execa";

/** The bodies that the client has sent, by the name of the object. */
export interface SentObjects {
  readonly services: ReadonlyMap<string, JsonObject>;
  readonly networks: ReadonlyMap<string, JsonObject>;
  readonly secrets: ReadonlyMap<string, JsonObject>;
  readonly configs: ReadonlyMap<string, JsonObject>;
}

// biome-ignore lint/suspicious/noExplicitAny: these are bodies of another program, whose fields the tests look into.
export type JsonObject = Record<string, any>;

const TIME_LIMIT_MS = 60_000;

/** Tells whether this host has the client. */
export async function hasDockerClient(): Promise<boolean> {
  const { exitCode } = await execa("docker", ["--version"], { reject: false });
  return exitCode === 0;
}

/** Tells whether the client has version 28 or later, and so knows all keys of Compose files of version 3.13. */
export async function hasRecentClient(): Promise<boolean> {
  const { stdout } = await execa("docker", ["--version"], { reject: false });
  return Number(/version (\d+)/.exec(stdout)?.[1]) >= 28;
}

/** Deploys the files. @returns what the client has sent @throws when the client refuses the files, with its message */
export async function deployByDocker(
  name: string,
  files: readonly string[],
  env: Readonly<Record<string, string>> = {},
): Promise<SentObjects> {
  const sent = { services: new Map(), networks: new Map(), secrets: new Map(), configs: new Map() };
  const folder = mkdtempSync(join(tmpdir(), "tswarm-stack-"));
  const socket = join(folder, "engine.sock");
  const server = createServer((request, response) => void answer(request, response, sent));
  await new Promise<void>((resolve) => server.listen(socket, resolve));
  try {
    const args = ["--host", `unix://${socket}`, "stack", "deploy", "--detach", "--resolve-image", "never"];
    await execa("docker", [...args, ...files.flatMap((file) => ["--compose-file", file]), name], {
      env: { PATH: process.env.PATH, HOME: folder, DOCKER_CONFIG: folder, ...env },
      extendEnv: false,
      timeout: TIME_LIMIT_MS,
    });
    return sent;
  } finally {
    server.closeAllConnections();
    server.close();
    rmSync(folder, { recursive: true });
  }
}

type Sent = { readonly [K in keyof SentObjects]: Map<string, JsonObject> };

async function answer(request: IncomingMessage, response: ServerResponse, sent: Sent): Promise<void> {
  const chunks: Buffer[] = [];
  for await (const chunk of request) chunks.push(chunk as Buffer);
  const url = new URL(request.url ?? "/", "http://engine");
  const [kind = "", id] = url.pathname
    .replace(/^\/v[\d.]+\//, "")
    .replace(/^\//, "")
    .split("/");
  const reply = (status: number, body: unknown) => {
    response.writeHead(status, { "Content-Type": "application/json", "Api-Version": "1.50", Ostype: "linux" });
    response.end(request.method === "HEAD" ? undefined : JSON.stringify(body));
  };
  if (kind === "_ping") return reply(200, "OK");
  if (kind === "info") return reply(200, { Swarm: { LocalNodeState: "active", ControlAvailable: true } });
  if (!(kind in sent)) return reply(404, { message: `no such page: ${url.pathname}` });
  const objects = sent[kind as keyof Sent];
  if (request.method === "POST") {
    const body = JSON.parse(Buffer.concat(chunks).toString()) as JsonObject;
    objects.set(body.Name, body);
    return reply(201, { ID: `id-of-${body.Name}`, Id: `id-of-${body.Name}` });
  }
  // A network that is asked for by its name is one that the file calls external.
  if (id !== undefined && kind === "networks") return reply(200, { Id: id, Name: id, Scope: "swarm" });
  if (id !== undefined) return reply(404, { message: `no such object: ${id}` });
  const filters = JSON.parse(url.searchParams.get("filters") ?? "{}") as Record<string, Record<string, boolean>>;
  const names = Object.keys(filters.name ?? {});
  return reply(
    200,
    names.map((name) => ({ ID: `id-of-${name}`, Spec: { Name: name } })),
  );
}
