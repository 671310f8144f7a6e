/** The parts that connect to the managers, and register the node with a dispatcher. */
import { DispatcherSession } from "../../../agent/session/dispatcher-session.js";
import { Managers } from "../../../agent/session/managers.js";
import { systemClock } from "../../../async/clock.js";
import { describeAgent } from "../agent-description.js";
import { DiskPressure } from "../disk-pressure.js";
import type { Part, PartContext } from "../part.js";
import { executorsOf } from "./runtimes.js";

/** The managers' name for the keys of encrypted networks. */
const IPSEC_KEYS = "networking:ipsec";

export function managers({ options, parts }: PartContext): Part<Managers> {
  const offers = new Managers({
    identity: options.identity,
    list: options.managers,
    random: Math.random,
    now: systemClock.steady,
    onSilent: (address) => parts.link.leave(address),
  });
  return { offers, stop: () => offers.close() };
}

export function session({ options, facts, parts, all }: PartContext): Part<DispatcherSession> {
  const { settings, version, underlay, log } = options;
  const disk = new DiskPressure(settings.stateDir);
  const offers = new DispatcherSession({
    connect: () => parts.managers.session(),
    describe: () =>
      describeAgent({
        hostname: settings.hostname,
        version,
        tunnelAddress: underlay.address,
        boundAddress: underlay.boundAddress,
        tlsInfo: options.tlsInfo(),
        facts: facts(),
        executors: executorsOf(parts),
        listeners: parts.ports.hostListeners,
        diskPressure: disk.check(),
        anonymousData: parts.anonymousData.report,
        noHostAccess: settings.containers.noHostAccess,
        faultyDisks: parts.host.disks.faults,
      }),
    assignments: parts.worker,
    onNode: (node) => {
      for (const part of all()) part.onNode?.(node);
      options.onNode(node);
    },
    onManagers: (peers) => {
      parts.gossip.onManagers(peers);
      options.onManagers(peers);
    },
    onNetworkKeys: (keys) => {
      parts.network.onNetworkKeys(keys.filter(({ subsystem }) => subsystem === IPSEC_KEYS));
      parts.gossip.onKeys(keys);
    },
    onRootCa: (roots) => options.onRoots(Buffer.from(roots).toString()),
    onRegistered: (isRegistered) => {
      if (isRegistered) for (const part of all()) part.onRegistered?.();
      options.onRegistered(isRegistered);
    },
    onBroken: options.onBroken,
    onLoadBalancer: options.onLoadBalancer,
    onLevel: options.onLevel,
    log,
  });
  return {
    offers,
    start: async () => {
      // So a new node is ready for containers once it is ready. One with tasks must not risk being taken for dead.
      if (parts.worker.tasks().length === 0) await parts.containers?.settled();
      offers.start();
    },
    stop: () => offers.stop(),
  };
}
