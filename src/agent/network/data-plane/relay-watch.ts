/** Watches which relayed ports the host's rules close to IPv4 strangers. Reading them may start iptables, so this runs in the data plane's thread. */
import { isDeepStrictEqual } from "node:util";
import { nftablesGeneration, tableNames } from "../../../../netns/packet-filter/iptables-read.js";
import { attempt } from "../../../async/attempt.js";
import { interfaceAddresses } from "../../../firewall/native-ports.js";
import { observePublishingHost } from "../../../firewall/published-ports.js";
import {
  type JudgedPorts,
  type RelayClosure,
  type RelayedPort,
  relayClosures,
} from "../../../firewall/relay-closures.js";
import { INTERVAL_MS, LEGACY_TURNS } from "./forwarding-watch.js";

const UNREADABLE = "the host's firewall, whose rules cannot be read";

export class RelayWatch {
  readonly #bridge: string;
  readonly #onChange: (judged: JudgedPorts) => void;
  #ports: readonly RelayedPort[] = [];
  #closures: readonly RelayClosure[] = [];
  /** The version of the rules and addresses that were last read. */
  #version = "";

  constructor(bridge: string, onChange: (judged: JudgedPorts) => void) {
    this.#bridge = bridge;
    this.#onChange = onChange;
    setInterval(() => this.look(), INTERVAL_MS).unref();
  }

  /** Watches these ports from now on. */
  follow(ports: readonly RelayedPort[]): JudgedPorts {
    const known = new Set(this.#ports.map((one) => JSON.stringify(one)));
    const closed = new Map(this.#closures.map((one) => [`${one.port}/${one.protocol}`, one]));
    // A new port is closed until the rules have been read.
    this.#closures = ports.flatMap((one) =>
      known.has(JSON.stringify(one))
        ? (closed.get(`${one.port}/${one.protocol}`) ?? [])
        : { ...one, blockedBy: UNREADABLE, isForAll: false },
    );
    this.#ports = ports;
    this.#version = "";
    if (ports.length > 0) this.#read();
    return { ports, closures: this.#closures };
  }

  /** Reports a change, if there is one. */
  look(): void {
    const before = this.#closures;
    if (this.#ports.length > 0) this.#read();
    if (!isDeepStrictEqual(this.#closures, before)) this.#onChange({ ports: this.#ports, closures: this.#closures });
  }

  /** What was found stays while the rules cannot be read, which the watch of forwarding reports. */
  #read(): void {
    attempt(() => {
      const hasLegacy = tableNames("legacy", "ip").has("filter");
      const period = hasLegacy && Math.floor(performance.now() / (INTERVAL_MS * LEGACY_TURNS));
      const version = JSON.stringify([nftablesGeneration(), period, interfaceAddresses(this.#bridge)]);
      if (version === this.#version) return;
      const host = observePublishingHost(this.#bridge, true);
      this.#closures = relayClosures(host, this.#ports);
      if (host.bridgeSubnet) this.#version = version;
    });
  }
}
