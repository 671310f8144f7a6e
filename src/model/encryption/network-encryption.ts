/**
 * Reads from a network's driver options whether and how its traffic between nodes is encrypted, and from the cluster's keys when they were rotated.
 */

/** What can encrypt a network: IPsec as Docker sets it up, or WireGuard. */
export type Encryption = "ipsec" | "wireguard";

export const ENCRYPTIONS: readonly Encryption[] = ["ipsec", "wireguard"];

/** Docker's option: the option alone, without a value, asks for encryption. */
const ENCRYPTED_OPTION = "encrypted";
const ENCRYPTED_VALUES = new Map([
  ["", true],
  ["true", true],
  ["1", true],
  ["yes", true],
  ["on", true],
  ["false", false],
  ["0", false],
  ["no", false],
  ["off", false],
]);
/** This option chooses what encrypts. */
const ENCRYPTION_OPTION = "encryption";
const NO_ENCRYPTION = "none";

export const ENCRYPTION_OPTIONS: readonly string[] = [ENCRYPTED_OPTION, ENCRYPTION_OPTION];

type DriverOptions = Readonly<Record<string, string>>;

/**
 * Returns what encrypts a network. Options that {@link encryptionProblem} rejects ask for encryption wherever `encrypted` is among them, as in
 * Docker, so that traffic that was meant to be encrypted is never sent in the clear.
 * @returns undefined for a network whose packets are not encrypted
 */
export function encryptionOf(options: DriverOptions = {}): Encryption | undefined {
  const choice = ENCRYPTIONS.find((one) => one === options[ENCRYPTION_OPTION]?.toLowerCase());
  return choice ?? ((readEncrypted(options) ?? options[ENCRYPTED_OPTION] !== undefined) ? "ipsec" : undefined);
}

/** Explains in one line what is wrong with the options that concern encryption; undefined when nothing is. */
export function encryptionProblem(options: DriverOptions = {}): string | undefined {
  const encrypted = options[ENCRYPTED_OPTION];
  const choice = options[ENCRYPTION_OPTION];
  const isEncrypted = readEncrypted(options);
  if (encrypted !== undefined && isEncrypted === undefined)
    return `option ${ENCRYPTED_OPTION}: "${encrypted}" is neither true nor false`;
  if (choice === undefined) return undefined;
  const isNone = choice.toLowerCase() === NO_ENCRYPTION;
  if (!isNone && !ENCRYPTIONS.some((one) => one === choice.toLowerCase()))
    return `option ${ENCRYPTION_OPTION}: "${choice}" is not one of ${[...ENCRYPTIONS, NO_ENCRYPTION].join(", ")}`;
  if (isEncrypted !== undefined && isEncrypted === isNone)
    return `options ${ENCRYPTED_OPTION}=${encrypted || "true"} and ${ENCRYPTION_OPTION}=${choice} conflict; remove one of them`;
  return undefined;
}

/** Whether the options neither name a kind of encryption nor decline it. */
export function leavesEncryptionOpen(options: DriverOptions = {}): boolean {
  return options[ENCRYPTION_OPTION] === undefined && readEncrypted(options) !== false;
}

/** Returns the options that name a kind. Docker's nodes read only {@link ENCRYPTED_OPTION}. */
export function optionsFor(kind: Encryption | "none"): DriverOptions {
  return { ...(kind === "ipsec" && { [ENCRYPTED_OPTION]: "" }), [ENCRYPTION_OPTION]: kind };
}

function readEncrypted(options: DriverOptions): boolean | undefined {
  const value = options[ENCRYPTED_OPTION];
  return value === undefined ? undefined : ENCRYPTED_VALUES.get(value.trim().toLowerCase());
}

/** The interval between rotations of the network keys, which is 12 hours as in SwarmKit. */
export const ROTATION_MS = 12 * 3_600_000;
/** A Lamport time that reads as more than a year ago is a plain counter, such as SwarmKit's, and not a timestamp. */
const MAX_KEY_AGE_MS = 365 * 86_400_000;

/**
 * Returns when the keys were rotated last, whichever manager led then: a key's Lamport time is the second in which the key was created, or the next
 * free one. To SwarmKit's nodes it is a counter.
 * @param lamportTime that of the newest key
 * @returns milliseconds since 1970; undefined when the key does not say (another manager's clock was far ahead, or SwarmKit created it)
 */
export function keysRotatedAtMs(lamportTime: number, nowMs: number): number | undefined {
  const rotatedMs = lamportTime * 1000;
  return rotatedMs > nowMs - MAX_KEY_AGE_MS && rotatedMs <= nowMs + ROTATION_MS ? rotatedMs : undefined;
}
