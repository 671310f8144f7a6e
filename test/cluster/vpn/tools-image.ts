/** Makes the image tools:1, with this machine's WireGuard, dnsmasq and keepalived. */
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { librariesOf, makeImage } from "../../../scripts/fabric/image.js";

const PROGRAMS = "bash ip nft readlink stat wg wg-quick wireguard-go";

/** @param servers the programs beside those of WireGuard */
export function toolsImage(servers: readonly string[] = ["dnsmasq", "keepalived"]): Buffer {
  const paths = execFileSync("which", [...PROGRAMS.split(" "), ...servers], { encoding: "utf8" })
    .trim()
    .split("\n");
  const libraries = paths.flatMap(librariesOf).map((path) => [path, readFileSync(path)]);
  const programs = paths.map((path) => [path.replace(/.*\//, "/usr/bin/"), readFileSync(path)]);
  return makeImage({
    tags: ["tools:1"],
    files: {
      ...Object.fromEntries([...libraries, ...programs]),
      "/bin/bash": readFileSync("/bin/bash"),
      "/var/run/.keep": "",
    },
    config: { Env: ["PATH=/usr/bin:/bin"] },
  });
}
