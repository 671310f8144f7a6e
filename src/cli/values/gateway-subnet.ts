import { invalidGatewaySubnet } from "../../model/network/gateway-subnet.js";
import { UsageError } from "../failure.js";

/** Reads a subnet for the bridge tswarm0. @throws UsageError */
export function parseGatewaySubnet(text: string, flag: string): string {
  const problem = invalidGatewaySubnet(text);
  if (problem) throw new UsageError(`${flag}: ${problem}`);
  return text;
}
