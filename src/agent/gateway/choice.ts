/** Keeps the subnet that the operator has chosen for the gateway bridge. It is the host's, and outlasts a cluster. */
import { rmSync } from "node:fs";
import { join } from "node:path";
import { readIfExists } from "../../host/missing-file.js";
import { invalidGatewaySubnet } from "../../model/network/gateway-subnet.js";
import { replaceFileSync } from "../../security/at-rest/replace-file.js";
import { savedGatewaySubnet } from "../network/gateway-addresses.js";

const FILE = "gateway-subnet";

/** @throws Error that names a damaged file */
export function readGatewayChoice(stateDir: string): string | undefined {
  const path = join(stateDir, FILE);
  const subnet = readIfExists(path)?.trim();
  const problem = subnet === undefined ? undefined : invalidGatewaySubnet(subnet);
  if (problem) throw new Error(`${path}: ${problem}; remove the file`);
  return subnet;
}

export function writeGatewayChoice(stateDir: string, subnet: string | undefined): void {
  if (subnet === undefined) rmSync(join(stateDir, FILE), { force: true });
  else replaceFileSync(join(stateDir, FILE), `${subnet}\n`);
}

/** Returns the operator's subnet, or else the one that the node has taken by itself. */
export function settledGatewaySubnet(stateDir: string): string | undefined {
  return readGatewayChoice(stateDir) ?? savedGatewaySubnet(stateDir);
}
