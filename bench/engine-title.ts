import { execFileSync } from "node:child_process";
import { chosenFirewallBackend, enginePath } from "../scripts/fabric/engine-choice.js";

/** Returns the version of the chosen engine, and its back end. */
export function engineTitle(): string {
  const version = execFileSync("dockerd", ["--version"], { encoding: "utf8", env: { PATH: enginePath() } });
  return `${version.split(",")[0]} with ${chosenFirewallBackend()}`;
}
