/**
 * Keeps a node's traffic by service: totals that only grow, whichever sandboxes come and go, and the rates of the last minutes. The class is
 * pure.
 */
import type { BackendTraffic } from "../../../ipvs/load-balancer.js";
import type {
  ServiceTraffic,
  TrafficAmounts,
  TrafficFlow,
  TrafficHistory,
  TrafficReport,
  TrafficRequest,
} from "../../api/generated/tswarm/v1/link.js";
import { getOrAdd } from "../../async/get-or-add.js";
import { addAmounts, busiestFirst, NO_AMOUNTS, TRAFFIC_STEP_MS, TRAFFIC_STEPS } from "../../model/network/traffic.js";
import type { ClusterView } from "../cluster-view.js";
import { serviceKey } from "../network/rows/row-table.js";
import { rowKeyOf } from "../network/wanted/virtual-services.js";

export interface ServiceCounters extends TrafficAmounts {
  readonly serviceId: string;
  readonly serviceName: string;
  readonly via: "published-port" | "virtual-ip";
}

/** A service on one network. */
interface Account extends Pick<ServiceCounters, "serviceId" | "via"> {
  readonly networkId: string;
  total: TrafficAmounts;
  /** The traffic of the present step, by the backend's address. */
  readonly step: Map<string, TrafficAmounts>;
  /** The rates of the last step, by the backend's address. */
  flows: ReadonlyMap<string, TrafficAmounts>;
  /** The rates of the last steps, the newest last. */
  readonly rates: TrafficAmounts[];
}

interface CountedService {
  /** When the node last had a row of the service. */
  seenMs: number;
  /** By network id. */
  readonly accounts: Map<string, Account>;
}

/** How long the totals of a service outlive its rows, which also go when the node's last task leaves the network for a while. */
const KEPT_MS = 3_600_000;
/** The limit on services without rows, for clusters that create and remove many. */
const MAX_GONE = 1000;

export class TrafficLedger {
  readonly #services = new Map<string, CountedService>();
  #stepBeganMs: number;

  constructor(nowMs: number) {
    this.#stepBeganMs = nowMs;
  }

  add(backends: readonly BackendTraffic[], view: ClusterView): void {
    for (const backend of backends) {
      const key = rowKeyOf(backend.serviceId);
      const [serviceId = "", networkId = ""] = key.split("/");
      const row = view.services.get(key);
      const known = this.#services.get(serviceId);
      if (!row && !known?.accounts.has(networkId)) continue;
      const service = known ?? { seenMs: this.#stepBeganMs, accounts: new Map() };
      this.#services.set(serviceId, service);
      const account = getOrAdd<string, Account>(service.accounts, networkId, () => ({
        serviceId,
        networkId,
        via: row?.ports.length || row?.restricted || row?.guarded ? "published-port" : "virtual-ip",
        total: NO_AMOUNTS,
        step: new Map(),
        flows: new Map(),
        rates: [],
      }));
      account.total = addAmounts(account.total, backend);
      account.step.set(backend.address, addAmounts(account.step.get(backend.address), backend));
    }
  }

  /** Ends the present step. One that has taken as long as several fills as many places in the history. */
  endStep(nowMs: number, view: ClusterView): void {
    const elapsedMs = Math.max(1, nowMs - this.#stepBeganMs);
    const steps = Math.min(Math.max(1, Math.round(elapsedMs / TRAFFIC_STEP_MS)), TRAFFIC_STEPS);
    this.#stepBeganMs = nowMs;
    for (const service of this.#services.values()) {
      for (const account of service.accounts.values()) {
        if (view.services.has(serviceKey(account))) service.seenMs = nowMs;
        account.flows = new Map([...account.step].map(([address, sum]) => [address, perSecond(sum, elapsedMs)]));
        account.step.clear();
        const rate = [...account.flows.values()].reduce(addAmounts, NO_AMOUNTS);
        account.rates.push(...Array.from({ length: steps }, () => rate));
        account.rates.splice(0, account.rates.length - TRAFFIC_STEPS);
      }
    }
    const gone = [...this.#services]
      .filter(([, { seenMs }]) => seenMs < nowMs)
      .sort(([, a], [, b]) => b.seenMs - a.seenMs);
    for (const [index, [serviceId, { seenMs }]] of gone.entries()) {
      if (index >= MAX_GONE || nowMs - seenMs > KEPT_MS) this.#services.delete(serviceId);
    }
  }

  /** Returns the totals of each service that has a row and has had traffic, summed over its networks. */
  counters(view: ClusterView): readonly ServiceCounters[] {
    return [...this.#services].flatMap(([serviceId, { accounts }]) => {
      const [row] = [...accounts.values()].flatMap((account) => view.services.get(serviceKey(account)) ?? []);
      if (!row) return [];
      const totals = new Map<Account["via"], TrafficAmounts>();
      for (const { via, total } of accounts.values()) totals.set(via, addAmounts(totals.get(via), total));
      return [...totals].map(([via, total]) => ({ serviceId, serviceName: row.name, via, ...total }));
    });
  }

  /** @param limit the most services, and the most flows */
  report(
    request: TrafficRequest,
    limit: number,
    view: ClusterView,
  ): Pick<TrafficReport, "services" | "flows" | "isTruncated"> {
    const ids = request.serviceIds.length > 0 ? new Set(request.serviceIds) : this.#services.keys();
    const accounts = [...ids]
      .flatMap((id) => [...(this.#services.get(id)?.accounts.values() ?? [])])
      .map((account) => ({ ...account, rate: account.rates.at(-1) ?? NO_AMOUNTS }))
      .sort(busiestFirst);
    const services = accounts.slice(0, limit).map(
      ({ serviceId, networkId, total, rate, rates }): ServiceTraffic => ({
        serviceId,
        networkId,
        total,
        rate,
        history: request.history ? historyOf(rates) : undefined,
      }),
    );
    const flows = request.flows ? flowsOf(accounts, view).sort(busiestFirst) : [];
    return { services, flows: flows.slice(0, limit), isTruncated: Math.max(accounts.length, flows.length) > limit };
  }
}

function perSecond({ connections, requestBytes, responseBytes }: TrafficAmounts, elapsedMs: number): TrafficAmounts {
  const seconds = elapsedMs / 1000;
  return {
    connections: connections / seconds,
    requestBytes: requestBytes / seconds,
    responseBytes: responseBytes / seconds,
  };
}

function historyOf(rates: readonly TrafficAmounts[]): TrafficHistory {
  return {
    connections: rates.map(({ connections }) => connections),
    requestBytes: rates.map(({ requestBytes }) => requestBytes),
    responseBytes: rates.map(({ responseBytes }) => responseBytes),
  };
}

function flowsOf(accounts: readonly Account[], view: ClusterView): TrafficFlow[] {
  const busy = accounts.filter(({ flows }) => flows.size > 0);
  const serviceIds = new Set(busy.map(({ serviceId }) => serviceId));
  const taskIds = new Map<string, string>();
  for (const { serviceId, networkId, address, address6, taskId } of view.endpoints.values()) {
    if (serviceIds.has(serviceId))
      taskIds.set(`${networkId} ${address}`, taskId).set(`${networkId} ${address6}`, taskId);
  }
  return busy.flatMap(({ serviceId, networkId, flows }) =>
    [...flows].map(([address, rate]) => ({
      serviceId,
      networkId,
      taskId: taskIds.get(`${networkId} ${address}`) ?? "",
      rate,
    })),
  );
}
