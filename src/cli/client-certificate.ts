import type { TlsSettings } from "../client/rpc/channel.js";
import { decodePem, encodePem, type PemBlock, PemError } from "../security/pki/pem.js";
import { UsageError } from "./failure.js";

/**
 * Finds the credentials with which a person authenticates to managers on other hosts: a key, its certificate, and the root certificates of the
 * managers.
 * @param where names the text's origin in messages
 * @throws UsageError that quotes nothing of the text
 */
export function clientTls(text: string, where: string): TlsSettings {
  const blocks = blocksOf(text, where);
  const pemOf = (fits: (label: string) => boolean) =>
    blocks.filter(({ label }) => fits(label)).map(({ label, der }) => encodePem(label, der));
  const [key] = pemOf((label) => label.endsWith("PRIVATE KEY"));
  const [certificate, ...roots] = pemOf((label) => label === "CERTIFICATE");
  if (key && certificate && roots.length > 0) {
    return { key, certificate: [certificate, ...roots].join(""), roots: roots.join("") };
  }
  const missing = !key ? "private key" : !certificate ? "certificate" : "root CA certificate";
  throw new UsageError(`${where}: no ${missing} found; create the file with "tsctl cluster client-certificate"`);
}

function blocksOf(text: string, where: string): readonly PemBlock[] {
  try {
    return decodePem(text);
  } catch (error) {
    if (error instanceof PemError) throw new UsageError(`${where}: ${error.message}`);
    throw error;
  }
}
