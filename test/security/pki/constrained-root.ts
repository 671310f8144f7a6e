/** Roots that pass the cluster's own checks of a certificate, while OpenSSL may refuse what they sign. */
import { type ForeignRoot, foreignRoot, type OpenSsl } from "./openssl.js";

export const NAME_CONSTRAINT = "nameConstraints=permitted;DNS:example.com";

/** Makes a root with further extensions, which are not critical unless they say so. */
export function rootWith(openssl: OpenSsl, extensions: readonly string[], subject = "/CN=Company Root"): ForeignRoot {
  const constraints = extensions.some((one) => one.startsWith("basicConstraints"))
    ? []
    : ["basicConstraints=critical,CA:TRUE"];
  return foreignRoot(openssl, {
    subject,
    extensions: [...constraints, "keyUsage=critical,keyCertSign", ...extensions],
  });
}
