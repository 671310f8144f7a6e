/** The real link and call server of an agent, for its rows and for the leader's calls to its volumes. */
import type { CallHandler } from "../../../src/agent/calls/call-handler.js";
import { CallServer } from "../../../src/agent/calls/call-server.js";
import { LinkClient, type OpenLink } from "../../../src/agent/link/link-client.js";
import type { RelayDirectory } from "../../../src/agent/link/relay-directory.js";
import type { ManagerPicker } from "../../../src/agent/session/manager-picker.js";
import { AgentLinkService } from "../../../src/api/generated/tswarm/v1/link.js";
import type { Log } from "../../../src/log/log.js";
import type { SimulatedClient } from "../simulated-grpc.js";
import type { SimulatedProbes } from "./probes.js";

export interface NodeLinkOptions {
  readonly directory: RelayDirectory;
  readonly handlers: readonly CallHandler[];
  readonly probes: SimulatedProbes;
  readonly managers: ManagerPicker;
  readonly clientOf: (address: string) => SimulatedClient;
  /** Whether a connection to a manager would be established at present. */
  readonly reaches: (address: string) => boolean;
  readonly now: () => number;
  readonly random: () => number;
  readonly log: Log;
}

export function nodeLink(options: NodeLinkOptions): LinkClient {
  const { directory, handlers, probes, managers, clientOf, reaches, now, random, log } = options;
  const open = (): OpenLink => {
    const address = managers.pick(now());
    const { client } = clientOf(address);
    const { path, requestSerialize, responseDeserialize } = AgentLinkService.link;
    const stream = client.makeBidiStreamRequest(path, requestSerialize, responseDeserialize);
    probes.reportTo((value) => stream.write({ message: { $case: "paths", value } }));
    return {
      address,
      stream,
      isConnected: () => reaches(address),
      connect: () => ({ client, release: () => undefined }),
      close: (failure) => {
        probes.reportTo(undefined);
        if (failure) managers.failed(address, failure, now());
      },
    };
  };
  return new LinkClient({ directory, calls: new CallServer(handlers, log), open, random, log: () => undefined });
}
