/** The zones of all networks that this node knows rows of, kept in sync with the cluster view. */
import type { RowUpdate } from "../../api/generated/tswarm/v1/link.js";
import { getOrAdd } from "../../async/get-or-add.js";
import type { ClusterView } from "../cluster-view.js";
import { NetworkZone, type ZoneCapabilities } from "./zone.js";

export type RowsOfView = Pick<ClusterView, "endpoints" | "services">;

const EMPTY = new NetworkZone({ balancesIpv6: false });

export class ZoneTable {
  readonly #zones = new Map<string, NetworkZone>();
  /** The network of each endpoint row, because the removal of a row names only the endpoint. */
  readonly #networkOf = new Map<string, string>();

  readonly #capabilities: ZoneCapabilities;

  constructor(capabilities: ZoneCapabilities) {
    this.#capabilities = capabilities;
  }

  zone(networkId: string): NetworkZone {
    return this.#zones.get(networkId) ?? EMPTY;
  }

  /** Applies an update. It says which rows changed; their content is read from the view, which includes the update already. */
  apply(update: RowUpdate, view: RowsOfView): void {
    if (update.complete) {
      this.reconcile(view);
      return;
    }
    for (const key of update.removedServices) this.#updateService(key, view);
    for (const row of update.services) this.#updateService(row, view);
    for (const id of update.removedEndpointIds) this.#updateEndpoint(id, view);
    for (const { id } of update.endpoints) this.#updateEndpoint(id, view);
  }

  /** Reconciles every zone with the view, whatever happened before. */
  reconcile(view: RowsOfView): void {
    for (const row of view.services.values()) this.#updateService(row, view);
    for (const id of view.endpoints.keys()) this.#updateEndpoint(id, view);
    for (const [networkId, zone] of [...this.#zones]) {
      for (const serviceId of [...zone.serviceIds()]) this.#updateService({ serviceId, networkId }, view);
      for (const id of [...zone.endpointIds()]) this.#updateEndpoint(id, view);
    }
  }

  #updateService(key: { readonly serviceId: string; readonly networkId: string }, view: RowsOfView): void {
    const row = view.services.get(`${key.serviceId}/${key.networkId}`);
    if (row) this.#make(key.networkId).putService(row);
    else this.#zones.get(key.networkId)?.removeService(key.serviceId);
    this.#dropEmpty(key.networkId);
  }

  #updateEndpoint(id: string, view: RowsOfView): void {
    const endpoint = view.endpoints.get(id);
    const before = this.#networkOf.get(id);
    if (before !== undefined && before !== endpoint?.networkId) {
      this.#zones.get(before)?.removeEndpoint(id);
      this.#networkOf.delete(id);
      this.#dropEmpty(before);
    }
    if (!endpoint) return;
    this.#networkOf.set(id, endpoint.networkId);
    this.#make(endpoint.networkId).putEndpoint(endpoint);
    this.#dropEmpty(endpoint.networkId);
  }

  #make(networkId: string): NetworkZone {
    return getOrAdd(this.#zones, networkId, () => new NetworkZone(this.#capabilities));
  }

  #dropEmpty(networkId: string): void {
    if (this.#zones.get(networkId)?.isEmpty) this.#zones.delete(networkId);
  }
}
