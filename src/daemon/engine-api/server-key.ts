/**
 * Creates the key and the self-signed certificate with which the Engine API or the dashboard is served by TCP. Docker's clients verify the name or address that they
 * connect to, which node certificates do not contain. So users give this certificate to their clients as the CA (`--tlscacert`).
 */
import { readFileSync } from "node:fs";
import { hostname } from "node:os";
import { join } from "node:path";
import { ipToBytes } from "../../../native-bindings/address-text.js";
import type { ServerKey } from "../../engine-api/server/client-authenticator.js";
import { replaceFileSync } from "../../security/at-rest/replace-file.js";
import { selfSignedCertificate } from "../../security/pki/self-signed.js";
import { hostInterfaces } from "../addresses/interfaces.js";

/** Returns where a server's key and certificate are kept. The certificate holds no secret, and is world-readable. */
export function serverKeyFiles(
  folder: string,
  server: string,
): { readonly keyFile: string; readonly certificateFile: string } {
  return { keyFile: join(folder, `${server}-key.pem`), certificateFile: join(folder, `${server}.pem`) };
}

/**
 * Loads the server's key and certificate, and creates them on first use.
 * @param folder the state folder, so that clients need the certificate only once
 * @param host the address that the server listens at
 * @param names the server's names beside the host's
 */
export function serverKey(
  folder: string,
  host: string,
  server = "docker-api",
  names: readonly string[] = [],
): ServerKey {
  const { keyFile, certificateFile } = serverKeyFiles(folder, server);
  try {
    return { keyPem: readFileSync(keyFile, "utf8"), certificatePem: readFileSync(certificateFile, "utf8") };
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "ENOENT") throw error;
  }
  // Node's own list lacks the interfaces that have no carrier yet, as at a boot, and the certificate is made only once.
  const addresses = new Set([host, ...hostInterfaces().flatMap((one) => one.addresses)]);
  const made = selfSignedCertificate(
    {
      organization: "tswarm",
      organizationalUnit: server,
      dnsNames: [hostname(), "localhost", ...names],
      addresses: [...addresses].filter((address) => !/^(0\.0\.0\.0|::|fe80:.*)$/.test(address)).map(ipToBytes),
    },
    Date.now(),
  );
  replaceFileSync(keyFile, made.keyPem);
  replaceFileSync(certificateFile, made.certificatePem, { mode: 0o644 });
  return made;
}
