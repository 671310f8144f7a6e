/** The connections of one node to the managers: a session and a link, each with whichever manager answers it. */
import { type Channel, Client, connectivityState, credentials } from "@grpc/grpc-js";
import { AgentLinkClient } from "../../api/generated/tswarm/v1/link.js";
import type { TlsIdentity } from "../../security/tls/tls-identity.js";
import type { OpenLink } from "../link/link-client.js";
import type { BrokerConnection } from "../logs/log-listener.js";
import { type DispatcherTransport, dispatcherClientOn, grpcDispatcher } from "./dispatcher-transport.js";
import { ManagerChannels } from "./manager-channels.js";
import { type ManagerFailure, type ManagerList, ManagerPicker } from "./manager-picker.js";
import { streamTransport } from "./stream-transport.js";

export interface ManagersOptions {
  /** The identity of this node's agent. */
  readonly identity: TlsIdentity;
  readonly list: ManagerList;
  readonly random: () => number;
  /** Returns monotonic time in milliseconds. */
  readonly now: () => number;
  /** Called when the manager of the session does not answer any more. */
  readonly onSilent: (address: string) => void;
}

/** How long SwarmKit's calls are used with a manager that lacks tswarm's stream. It is long because only an upgrade of the manager changes that. */
const TRY_STREAM_AGAIN_MS = 600_000;

export class Managers {
  readonly #options: ManagersOptions;
  readonly #channels: ManagerChannels;
  readonly #unsubscribe: () => void;
  readonly #forSession: ManagerPicker;
  readonly #forLink: ManagerPicker;
  #sessionAddress: string | undefined;
  /**
   * Managers that do not know tswarm's stream, each with the time until which the stream is not tried again: they may be replaced by newer ones.
   */
  readonly #withoutStream = new Map<string, number>();

  constructor(options: ManagersOptions) {
    this.#options = options;
    const { identity } = options;
    this.#channels = new ManagerChannels(identity.channelCredentials());
    this.#unsubscribe = identity.onChange(() => this.#channels.renew());
    this.#forSession = new ManagerPicker(options.list, options.random);
    this.#forLink = new ManagerPicker(options.list, options.random);
  }

  /** Connects to a manager for a session. @throws Error when no manager is known */
  session(): DispatcherTransport {
    const { now, onSilent } = this.#options;
    const connection = this.#channels.connect(this.#forSession.pick(now()));
    const { address } = connection;
    this.#sessionAddress = address;
    const client = dispatcherClientOn(connection.channel);
    const calls = grpcDispatcher(client, (failure) => {
      connection.release(failure?.silent);
      if (!failure) return;
      this.#forSession.failed(address, failure.silent ? "silent" : "refused", now());
      if (failure.silent) onSilent(address);
    });
    if (now() < (this.#withoutStream.get(address) ?? 0)) return calls;
    return streamTransport(client, calls, () => this.#withoutStream.set(address, now() + TRY_STREAM_AGAIN_MS));
  }

  /** The manager that the newest session was opened with; undefined before the first. */
  get sessionAddress(): string | undefined {
    return this.#sessionAddress;
  }

  /** Connects to the manager of the session, for its other services. @throws Error before the first session */
  ofSession(): BrokerConnection {
    if (this.#sessionAddress === undefined) throw new Error("there is no session with a manager");
    return this.#connect(this.#sessionAddress);
  }

  /** Opens a link to a manager. @throws Error when no manager is known */
  link(): OpenLink {
    const { now } = this.#options;
    const { address, channel, release } = this.#channels.connect(this.#forLink.pick(now()));
    const client = new AgentLinkClient(channel.getTarget(), credentials.createInsecure(), { channelOverride: channel });
    return {
      address,
      stream: client.link(),
      isConnected: () => isReady(channel),
      connect: () => this.#connect(address),
      close: (failure?: ManagerFailure) => {
        release(failure === "silent");
        if (failure) this.#forLink.failed(address, failure, now());
      },
    };
  }

  #connect(managerAddress: string): BrokerConnection {
    const { address, channel, release } = this.#channels.connect(managerAddress);
    const client = new Client(channel.getTarget(), credentials.createInsecure(), { channelOverride: channel });
    return { address, client, release: () => release() };
  }

  close(): void {
    this.#unsubscribe();
    this.#channels.close();
  }

  /** @deprecated Use {@link ofSession}. */
  logBroker(): BrokerConnection {
    return this.ofSession();
  }
}

function isReady(channel: Channel): boolean {
  return channel.getConnectivityState(false) === connectivityState.READY;
}
