/** Finds the ids as which a container will run, before it exists. */
import type { ContainerSpec } from "../../../api/generated/docker/swarmkit/v1/specs.js";
import { readTarStream } from "../../../tar/read.js";
import { Semaphore } from "../../concurrency.js";
import type { EngineClient } from "../../engine/engine-client.js";
import { EngineError, ignoreGone } from "../../engine/engine-error.js";
import type { RootIds } from "../../engine/engine-types.js";
import { findAccount } from "../process/accounts.js";
import { pathStatOf } from "./container-archives.js";

interface Image {
  readonly Id: string;
  readonly Config?: { readonly User?: string };
}

/** The container from which an image's accounts are read. It never runs, and the next one replaces a leftover. */
const READER = "tswarm-image-users";
const MAX_FILE_BYTES = 1024 * 1024;
const READ_LIMIT_MS = 30_000;
const MAX_KNOWN = 256;

const turns = new Semaphore(1);
/** By the image's id and the user. */
const known = new Map<string, RootIds>();

/** @param fail called when the image has no such user @throws EngineError */
export async function containerUser(
  client: EngineClient,
  spec: Pick<ContainerSpec, "image" | "user">,
  fail: (reason: string) => never,
): Promise<RootIds> {
  const image = await client.json<Image>({ path: `/images/${spec.image}/json` });
  const user = spec.user || image.Config?.User || "";
  if (/^(root|[\d:]*)$/.test(user)) return findAccount(user.replace("root", ""), [], "", "", fail);
  return turns.run(async () => {
    const key = `${image.Id} ${user}`;
    if (known.size > MAX_KNOWN) known.clear();
    if (!known.has(key)) known.set(key, findAccount(user, [], ...(await readAccounts(client, image.Id)), fail));
    return known.get(key)!;
  });
}

async function readAccounts(client: EngineClient, image: string): Promise<[passwd: string, group: string]> {
  const remove = () =>
    client.json({ method: "DELETE", path: `/containers/${READER}`, query: { v: "1" } }).catch(ignoreGone);
  await remove();
  const body = { Image: image, Entrypoint: ["true"], HostConfig: { NetworkMode: "none" } };
  await client.json({ method: "POST", path: "/containers/create", query: { name: READER }, body });
  try {
    return [await readText(client, "/etc/passwd"), await readText(client, "/etc/group")];
  } finally {
    await remove();
  }
}

/** The text of a missing file is empty. */
async function readText(client: EngineClient, path: string, mayBeLink = true): Promise<string> {
  const request = {
    path: `/containers/${READER}/archive`,
    query: { path },
    signal: AbortSignal.timeout(READ_LIMIT_MS),
  };
  const answer = await client.stream(request).catch(ignoreGone);
  if (!answer) return "";
  let text = "";
  try {
    const failure = (fault: string): Error => new EngineError(`the engine's archive of ${path} ${fault}`, 500);
    const { done, value: first } = await readTarStream(answer, failure).next();
    for await (const part of done ? [] : first.content) {
      text += part.toString("latin1");
      if (text.length > MAX_FILE_BYTES) break;
    }
  } finally {
    answer.destroy();
  }
  const link = pathStatOf(answer)?.linkTarget;
  return link && mayBeLink ? readText(client, link, false) : text;
}
