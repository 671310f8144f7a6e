/** Gets the text of nf_tables rules from nft(8), because the kernel has only their expressions. */
import { spawnSync } from "node:child_process";
import type { TableId } from "../../native-bindings/nftables/objects.js";
import { PacketFilterError } from "../packet-filter/rules.js";
import type { RuleTexts } from "./firewalls.js";

const TIMEOUT_MS = 30_000;
const MAX_OUTPUT_BYTES = 256 * 1024 * 1024;

/** Lists a table in the network namespace that the calling thread is in. @throws PacketFilterError */
export function nftRuleTexts({ family, table }: TableId): ReturnType<RuleTexts> {
  const { stdout, stderr, status, signal, error } = spawnSync(
    "nft",
    ["--handle", "--stateless", "list", "table", family, table],
    {
      encoding: "utf8",
      timeout: TIMEOUT_MS,
      maxBuffer: MAX_OUTPUT_BYTES,
      env: { PATH: searchPath() },
    },
  );
  if (status !== 0) {
    throw new PacketFilterError(
      `nft cannot list the table ${family} ${table}: ${error?.message ?? (signal ? `nft ended with ${signal}; put a newer nft first on the PATH` : stderr.split("\n")[0])}`,
    );
  }
  const sets = new Map(
    [...stdout.matchAll(/^\t(?:set|map) (\S+) \{(.*?)^\t\}/gms)].map(([, name, body]) => [name, body]),
  );
  const rules = [...stdout.matchAll(/^\t\t(.+) # handle (\d+)$/gm)].map(([, text = "", handle = ""]) => {
    const used = [...text.matchAll(/@([\w.-]+)/g)].map(([, name]) => sets.get(name) ?? "").join("");
    return [BigInt(handle), used === "" ? { text } : { text, sets: used }] as const;
  });
  return new Map(rules);
}

/**
 * The order is the caller's, since the nft of an older system crashes on a table that Docker has written with a newer
 * one. A package of npm has a program of the same name.
 */
function searchPath(): string {
  const folders = (process.env.PATH ?? "")
    .split(":")
    .filter((one) => one.startsWith("/") && !one.includes("/node_modules/"));
  return [...folders, "/usr/local/sbin", "/usr/sbin", "/sbin"].join(":");
}
