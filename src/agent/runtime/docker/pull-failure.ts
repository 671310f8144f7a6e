/** Explains why an image cannot be pulled, in one line that names the image and says what to do. This module is pure. */

/** Patterns that find the cause in the messages of engines and registries, with the text to show for each. The first match counts. */
const CAUSES: readonly (readonly [pattern: RegExp, explain: (cause: string) => string])[] = [
  [
    /no basic auth credentials|authentication required|unauthorized.*|pull access denied for [^,]*|denied: requested access.*/,
    (cause) =>
      `the registry refuses: ${cause}: "docker login", then "tsctl service update --with-registry-auth" lets nodes in`,
  ],
  [
    /manifest unknown|repository name not known|not found/,
    () => "its registry has no such image: check its name and tag",
  ],
  [
    /(?<=no matching manifest for )\S+/,
    (platform) => `it was built for other platforms, and not for this node's, ${platform}: build it for that one too`,
  ],
  [
    /server gave HTTP response to HTTPS client/,
    () =>
      `its registry speaks no TLS: only those that "insecure-registries" in the engine's daemon.json names may do so`,
  ],
  [/no space left on device/, (cause) => `${cause}: "docker image prune --all" on the node removes unused images`],
  [
    /(?:dial |lookup |net\/http: |context deadline exceeded|EOF$|i\/o timeout).*/,
    (cause) => `its registry cannot be reached from this node: ${cause}`,
  ],
];

export function pullFailure(image: string, message: string): string {
  for (const [pattern, explain] of CAUSES) {
    const [cause] = pattern.exec(message) ?? [];
    if (cause !== undefined) return `image ${image} cannot be pulled: ${explain(cause)}`;
  }
  return `image ${image} cannot be pulled: ${message}`;
}
