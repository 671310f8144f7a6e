/**
 * The addresses of one subnet, as text. The {@link OffsetPool} decides which numbers are allocated, and when. Every address of every task is
 * parsed and formatted here, so the codec of the kernel side is used: it takes 0.07 µs for an IPv4 address, and ip-address takes 1.8 µs.
 */
import { bytesToIp, formatIpv4, ipToBytes, parseIpv4 } from "../../../native-bindings/address-text.js";
import {
  contains,
  formatIp,
  formatRange,
  type IpAddress,
  type IpRange,
  parseAddress,
} from "../../model/network/address.js";
import { AllocationError } from "./allocation-error.js";
import { OffsetPool } from "./offset-pool.js";

/** The maximum number of addresses that are allocated from a range, because offsets are 32-bit numbers. */
const MAX_SIZE = 2n ** 32n;
/** The number of bytes in an IPv6 address before the lowest 32 bits, which are the ones that offsets are added to. */
const HIGH_BYTES = 12;

export class AddressPool {
  readonly subnet: IpRange;
  /** The subnet as text, such as "10.0.1.0/24". */
  readonly text: string;
  readonly #suffix: string;
  readonly #offsets: OffsetPool;
  /** The lowest 32 bits of the first address that is allocated. A range is aligned to its size, so no sum carries over. */
  readonly #low: number;
  /** The first address that is allocated, as bytes; needed for IPv6. */
  readonly #bytes: Buffer;
  /** Addresses that are taken and lie in the subnet, but not in the part that is allocated. */
  readonly #outOfRange = new Set<bigint>();

  /**
   * Creates the pool of a subnet.
   * @param range the part of the subnet that is allocated
   * @param excluded addresses that are never allocated: the gateway and reserved ones
   */
  constructor(subnet: IpRange, range: IpRange, excluded: readonly IpAddress[]) {
    this.subnet = subnet;
    this.text = formatRange(subnet);
    this.#suffix = `/${subnet.length}`;
    this.#low = Number(range.first & 0xffffffffn);
    this.#bytes = ipToBytes(formatIp(range.family, range.first));
    const all = range.last - range.first + 1n;
    const size = Number(all < MAX_SIZE ? all : MAX_SIZE);
    const reserved = [...reservedAddresses(subnet), ...excluded].filter((address) => contains(subnet, address));
    const inside = reserved.map(({ value }) => value - range.first).filter((offset) => offset >= 0n && offset < size);
    for (const { value } of reserved) this.#outOfRange.add(value);
    this.#offsets = new OffsetPool(size, inside.map(Number));
  }

  /** The spare addresses as text; see {@link OffsetPool.spare}. */
  get spare(): string {
    return this.#offsets.spare;
  }

  available(nowMs: number): number {
    return this.#offsets.available(nowMs);
  }

  begin(): void {
    this.#offsets.begin();
  }

  /** Restores the pool of an earlier leader; see {@link OffsetPool.restore}. */
  restore(spare: string | undefined, nowMs: number): void {
    this.#offsets.restore(spare, nowMs);
  }

  /** See {@link OffsetPool.finishRestore}. */
  finishRestore(): void {
    this.#offsets.finishRestore();
  }

  /**
   * Allocates an address.
   * @returns the next free address, such as "10.0.1.4/24"; undefined when there is none now
   */
  take(nowMs: number): string | undefined {
    const offset = this.#offsets.take(nowMs);
    if (offset === undefined) return undefined;
    if (this.subnet.family === 4) return formatIpv4(this.#low + offset) + this.#suffix;
    const bytes = Buffer.from(this.#bytes);
    bytes.writeUInt32BE(this.#low + offset, HIGH_BYTES);
    return bytesToIp(bytes) + this.#suffix;
  }

  /**
   * Registers an address that is in use, such as "10.0.1.4" or "10.0.1.4/24".
   * @throws AllocationError when it is in use already
   */
  claim(text: string): void {
    const offset = this.#offsetOf(text);
    if (offset !== undefined) this.#offsets.claim(offset);
    else this.#claimOutOfRange(this.#valueOf(text));
  }

  /**
   * Takes an address that was requested. It skips its quarantine, because whoever asks for it means that address.
   * @throws AllocationError when it is in use
   */
  takeChosen(text: string): string {
    const offset = this.#offsetOf(text);
    const value = this.#valueOf(text);
    if (offset !== undefined) this.#offsets.takeChosen(offset);
    else this.#claimOutOfRange(value);
    return formatIp(this.subnet.family, value) + this.#suffix;
  }

  /** Puts back an address that was never used, which needs no quarantine. */
  giveBack(text: string, nowMs: number): void {
    const offset = this.#offsetOf(text);
    if (offset !== undefined) this.#offsets.giveBack(offset, nowMs);
    else this.#outOfRange.delete(this.#valueOf(text));
  }

  release(text: string, nowMs: number): void {
    const offset = this.#offsetOf(text);
    if (offset !== undefined) this.#offsets.release(offset, nowMs);
    else this.#outOfRange.delete(this.#valueOf(text));
  }

  /** When more addresses become available; undefined when none is quarantined. */
  nextWakeMs(nowMs: number): number | undefined {
    return this.#offsets.nextWakeMs(nowMs);
  }

  /** The offset of an address; undefined when it is not in the part that is allocated. */
  #offsetOf(text: string): number | undefined {
    const slash = text.indexOf("/");
    const low = this.#lowOf(slash < 0 ? text : text.slice(0, slash));
    if (low === undefined) return undefined;
    const offset = low - this.#low;
    return offset >= 0 && offset < this.#offsets.size ? offset : undefined;
  }

  /** The lowest 32 bits of an address; undefined when its higher bits differ from the subnet's, and for text that is no address of this family. */
  #lowOf(address: string): number | undefined {
    try {
      if (this.subnet.family === 4) return parseIpv4(address);
      const bytes = ipToBytes(address);
      const hasSamePrefix = bytes.length === 16 && bytes.compare(this.#bytes, 0, HIGH_BYTES, 0, HIGH_BYTES) === 0;
      return hasSamePrefix ? bytes.readUInt32BE(HIGH_BYTES) : undefined;
    } catch (error) {
      if (error instanceof RangeError) return undefined;
      throw error;
    }
  }

  /**
   * Parses an address of this subnet into its numeric value.
   * @throws AllocationError when the address lies outside of the subnet
   */
  #valueOf(text: string): bigint {
    const address = parseAddress(text);
    if (!address || !contains(this.subnet, address)) {
      throw new AllocationError("the address is outside the subnet");
    }
    return address.value;
  }

  #claimOutOfRange(value: bigint): void {
    if (this.#outOfRange.has(value)) throw new AllocationError("the address is already in use");
    this.#outOfRange.add(value);
  }
}

/**
 * The addresses that a subnet reserves. For IPv4, these are the network's own address and the broadcast address, which /31 and /32 do not have;
 * for IPv6, it is the routers' anycast address (RFC 4291, 2.6.1).
 */
function reservedAddresses({ family, first, last, length }: IpRange): readonly IpAddress[] {
  if (family === 6) return length < 127 ? [{ family, value: first }] : [];
  return length < 31 ? [first, last].map((value) => ({ family, value })) : [];
}
