/** Explains why an image cannot be pulled, in one line that names the image and says what to do. This module is pure. */
import { INSECURE_KEY, LOOPBACK_PREFIX } from "../../model/images/insecure-registries.js";
import { LOGIN_REFUSAL, RATE_LIMIT } from "../../model/images/registry-logins.js";
import type { Reason } from "../../model/status/failure-reasons.js";
import { PHRASE } from "../../model/status/sentences.js";

const LOG_IN = `if the image is private, run "docker login", then update the service with --with-registry-auth`;

/**
 * Patterns that find the cause in the messages of engines and registries, with the text to show for each. The first match counts. The classic image store
 * passes on the registry's words, the containerd store mostly the HTTP status.
 */
const CAUSES: readonly (readonly [pattern: RegExp, explain: (cause: string) => string])[] = [
  [
    /(?<=no matching manifest for )\S+/,
    (platform) => `it is not available for this node's platform ${platform}; build the image for that platform`,
  ],
  [/no match for platform/, () => "it is not available for this node's platform; build the image for that platform"],
  [
    RATE_LIMIT,
    (cause) =>
      `registry rate limit reached (${cause}); wait, or run "docker login" and update the service with --with-registry-auth`,
  ],
  // Docker Hub answers so for a repository that does not exist, too.
  [/pull access denied for [^,]*/, (cause) => `${PHRASE.pullDenied} (${cause}); ${PHRASE.checkImageName}; ${LOG_IN}`],
  [LOGIN_REFUSAL, (cause) => `${PHRASE.pullDenied} (${cause}); ${LOG_IN}`],
  [
    /manifest unknown|repository name not known|not found/i,
    () => "its registry has no such image; check the image's name and tag",
  ],
  [
    /server gave HTTP response to HTTPS client/,
    () =>
      `its registry does not use TLS; add the registry and ${LOOPBACK_PREFIX} to "${INSECURE_KEY}" in the node's daemon.json, and run "systemctl reload docker" there`,
  ],
  [
    /x509: .*/,
    (cause) =>
      `the Docker Engine does not trust the registry (${cause}); check the registry's certificate, and put its CA certificate in /etc/docker/certs.d/REGISTRY/ca.crt on the node`,
  ],
  [
    /no space left on device/,
    (cause) => `${cause}; to remove unused images, on the node run "docker image prune --all"`,
  ],
  [/(?<=: )5\d\d [A-Z][\w ]+/, (status) => `its registry returned an error (${status})`],
  [
    /(?:dial |lookup |net\/http: |context deadline exceeded|EOF$|i\/o timeout|connection reset by peer).*/,
    (cause) => `its registry cannot be reached from this node (${cause})`,
  ],
];

export function pullFailure(image: string, said: string): string {
  const { message, pattern, explain } = causeOf(said);
  return `image ${image} ${PHRASE.pullFailed}: ${explain?.(pattern!.exec(message)![0]) ?? message}`;
}

export function pullReason(said: string): Reason {
  return causeOf(said).pattern === LOGIN_REFUSAL ? "registry-login" : "missing-image";
}

function causeOf(said: string) {
  const message = said.replace(/\s+/g, " ").trim();
  const [pattern, explain] = CAUSES.find(([one]) => one.test(message)) ?? [];
  return { message, pattern, explain };
}
