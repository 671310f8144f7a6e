/** Compares the conntrack timeouts that an operator has set by sysctl with those that the node's flags choose. */
import { readFileSync } from "node:fs";
import { sysctlFile } from "../../../../netns/sysctl.js";
import { type ConntrackTimeouts, TIMEOUT_SETTINGS, timeoutSettings } from "../../../../overlay/conntrack-timeouts.js";
import { attempt } from "../../../async/attempt.js";

const FLAGS: Readonly<Record<keyof ConntrackTimeouts, string>> = {
  tcpS: "--conntrack-tcp-timeout",
  tcpFinS: "--conntrack-half-closed-timeout",
  udpS: "--conntrack-udp-timeout",
};

/** Returns a setting's value; undefined where the kernel lacks it. */
type ReadSetting = (path: string) => string | undefined;

const readOfHost: ReadSetting = (path) => attempt(() => readFileSync(sysctlFile(path), "utf8"));

/** @returns "" for a path that is not a timeout's */
export function timeoutRemedy(path: string): string {
  const setting = TIMEOUT_SETTINGS.find((one) => one.path === path);
  return setting ? `choose this timeout with tswarmd ${FLAGS[setting.timeout]}` : "";
}

/** Returns a warning for each of the host's timeouts that someone has set, and that the node is about to change. */
export function overwrittenTimeouts(
  chosen: ConntrackTimeouts | undefined,
  read: ReadSetting = readOfHost,
): readonly string[] {
  return timeoutSettings(chosen).flatMap(({ path, value, atLeast }) => {
    const { kernelS } = TIMEOUT_SETTINGS.find((one) => one.path === path)!;
    const found = Number(read(path) ?? kernelS);
    if (found === kernelS || found === Number(value) || (atLeast && found > Number(value))) return [];
    return [`changing ${path.replaceAll("/", ".")} from ${found} to ${value}: ${timeoutRemedy(path)}`];
  });
}

/** Returns whether the host forgets idle TCP connections before the sandboxes do. A chosen timeout holds for both. */
export function hasShortTcpTimeout(chosen: ConntrackTimeouts | undefined, read: ReadSetting = readOfHost): boolean {
  const { path, kernelS } = TIMEOUT_SETTINGS.find(({ timeout }) => timeout === "tcpS")!;
  return chosen?.tcpS === undefined && Number(read(path) ?? kernelS) < kernelS;
}
