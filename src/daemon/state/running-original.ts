/** Notices that the cluster whose state is being restored still runs. Both would then act under one identity. */
import { openSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { connect } from "node:tls";
import { ReadStream } from "node:tty";
import { attempt } from "../../async/attempt.js";
import { CertificateStore } from "../../security/node-certificate/certificate-store.js";
import { parseCertificatePem } from "../../security/pki/parse-certificate.js";
import { parseHostPort } from "../addresses/choose.js";
import type { Membership } from "./membership.js";
import { formerAddress } from "./restore-plan.js";
import { CERTIFICATES_FOLDER } from "./state-directory.js";

/** After a real loss nothing answers, and the recovery waits this long. */
const TIMEOUT_MS = 3000;

/**
 * Asks in a terminal whether to go on, if one of the backup's managers answers.
 * @param folder has the unpacked backup
 * @returns the line for standard error if nobody could be asked; otherwise an empty text
 * @throws Error with a message of one line when the answer is no
 */
export async function checkOriginal(folder: string, saved: Membership, signal?: AbortSignal): Promise<string> {
  const own = await CertificateStore.at(join(folder, CERTIFICATES_FOLDER)).inspect();
  const clusterId = own && parseCertificatePem(own.certificatePem).subject.organization;
  if (!clusterId) return "";
  const addresses = [...new Set([formerAddress(saved), ...saved.managers.map(({ address }) => address)])];
  const address = addresses[(await Promise.all(addresses.map(clusterAt))).indexOf(clusterId)];
  if (address === undefined) return "";
  const warning = `tswarmd: warning: a manager of the backed-up cluster still answers at ${address}; the restored cluster would run the same services with the same secrets; stop the old managers before you start this manager, or try a recovery with --repository and --rehearsal\n`;
  // Standard input may have carried the key.
  const terminal = process.stderr.isTTY ? attempt(() => openSync("/dev/tty", "r")) : undefined;
  if (terminal === undefined) return warning;
  process.stderr.write(warning);
  if (await agrees(new ReadStream(terminal), signal)) return "";
  throw new Error("cancelled, and nothing was changed");
}

/** Returns the cluster that a server's certificate names. It is not verified, since the root may have been rotated. */
function clusterAt(address: string): Promise<unknown> {
  const { host, port } = parseHostPort(address) ?? {};
  if (host === undefined || port === undefined) return Promise.resolve(undefined);
  return new Promise((resolve) => {
    const socket = connect({ host, port, rejectUnauthorized: false, ALPNProtocols: ["h2"] });
    const finish = (clusterId?: unknown) => {
      clearTimeout(timer);
      socket.destroy();
      resolve(clusterId);
    };
    const timer = setTimeout(finish, TIMEOUT_MS);
    socket.on("secureConnect", () => finish(socket.getPeerCertificate().subject?.O)).on("error", () => finish());
  });
}

/** Ctrl-C and Ctrl-D count as no. */
async function agrees(input: ReadStream, signal: AbortSignal | undefined): Promise<boolean> {
  const lines = createInterface({ input, output: process.stderr, prompt: "Restore all the same? [y/N] ", signal });
  try {
    lines.prompt();
    for await (const line of lines) return /^y(es)?$/i.test(line.trim());
    process.stderr.write("\n");
    return false;
  } finally {
    lines.close();
    input.destroy();
  }
}
