/** The kinds of notification targets. A heartbeat gets no messages: its URL is called while the cluster is well. */
export const NOTIFICATION_KINDS: readonly string[] = ["webhook", "ntfy", "slack", "discord", "teams", "heartbeat"];

export function isHeartbeat({ kind }: { readonly kind: string }): boolean {
  return kind === "heartbeat";
}
