/** The leader's part of the ingress, for one term: it joins the certificates to the feed, and serves tswarm.v1.Ingress. */
import type { UntypedServiceImplementation } from "@grpc/grpc-js";
import {
  type ConfigureIngressRequest,
  IngressService,
  IngressSettings,
  type IngressStatus,
} from "../../../api/generated/tswarm/v1/ingress.js";
import type { Clock } from "../../../async/clock.js";
import { invalidArgument } from "../../../rpc/status-error.js";
import type { Cause } from "../../../store/cause.js";
import { StoreError } from "../../../store/errors.js";
import { serviceName } from "../../calls/names.js";
import { unaryService } from "../../calls/unary-service.js";
import type { ControlHooks } from "../../control/hooks.js";
import { removeWithRecords } from "../../control/services.js";
import type { Dependencies } from "../../dependencies.js";
import type { RecordWriter } from "../../resource-records.js";
import { LeaderCertificates } from "./certificates/leader-certificates.js";
import { LeaderChecks } from "./checks/leader-checks.js";
import { addLeftRoutes } from "./left-routes.js";
import { openedRoutes } from "./opened-routes.js";
import { policyStatuses, removePolicy, setPolicy } from "./policies.js";
import { ProxyFeed } from "./proxy-feed.js";
import { nameOf, routeStatuses } from "./route-status.js";
import { policyWarnings } from "./route-warnings.js";
import { ingressSettings, SETTINGS, storeSettings } from "./settings.js";
import { checkAgainstCluster, checkedSettings, checkNetmasks, unnamedSettings } from "./settings-checks.js";
import { guardingSuffixes } from "./suffix-guards.js";

export interface LeaderIngressOptions extends Dependencies<"store" | "nodeId" | "causeOf" | "log"> {
  /** The clock of this host, which decides the validity of certificates. */
  readonly clock: Clock;
  readonly features: ControlHooks;
}

export class LeaderIngress {
  readonly proxies: ProxyFeed;
  readonly routeChecks: LeaderChecks;
  readonly #options: LeaderIngressOptions;
  readonly #certificates: LeaderCertificates;

  constructor(options: LeaderIngressOptions) {
    this.#options = options;
    this.proxies = new ProxyFeed(options.store, options.log, () => this.routeChecks.routesChanged());
    this.routeChecks = new LeaderChecks(
      options.store,
      () => this.proxies.table(),
      options.features.strictChecks,
      options.log,
    );
    this.#certificates = new LeaderCertificates({ ...options, proxies: this.proxies });
  }

  start(): void {
    this.#certificates.start();
    this.routeChecks.start();
    this.proxies.start(this.#certificates);
  }

  async stop(): Promise<void> {
    this.proxies.stop();
    this.routeChecks.stop();
    await this.#certificates.stop();
  }

  /** Creates the handlers of tswarm.v1.Ingress. */
  service(): UntypedServiceImplementation {
    const { store, nodeId } = this.#options;
    const changePolicy = async (change: (tx: RecordWriter) => void, cause: Cause | undefined) => {
      let warnings: readonly string[] = [];
      await store.update((tx) => {
        warnings = policyWarnings(tx, () => guardingSuffixes(tx, () => change(tx)));
      }, cause);
      return { warnings };
    };
    return unaryService(IngressService, this.#options, {
      setPolicy: (request, cause) => changePolicy((tx) => setPolicy(tx, request, nodeId), cause),
      removePolicy: ({ name }, cause) => changePolicy((tx) => removePolicy(tx, name), cause),
      configure: (request, cause) => this.#configure(request, cause).then(() => ({})),
      removeRoutedService: ({ serviceId }, cause) => this.#removeService(serviceId, cause).then(() => ({})),
      getIngress: () => this.status(),
    });
  }

  #removeService(serviceId: string, cause: Cause | undefined): Promise<void> {
    const { store, features } = this.#options;
    return store.update((tx) => {
      const leftBy = serviceName(removeWithRecords(tx, serviceId, features));
      const left = openedRoutes(tx.changes(), tx).map(({ from: { host, path } }) => ({ host, path, leftBy }));
      addLeftRoutes(tx, left);
    }, cause);
  }

  async #configure({ settings: asked, previous }: ConfigureIngressRequest, cause: Cause | undefined): Promise<void> {
    const { store, nodeId } = this.#options;
    if (!asked) throw invalidArgument("invalid argument: the settings of the HTTPS proxy are missing");
    const checked = checkedSettings(asked);
    await store.update((tx) => {
      checkNetmasks(asked, ingressSettings(tx));
      const kept = unnamedSettings(asked, ingressSettings(tx));
      const settings = { ...checked, ...kept };
      if (previous && !isSame({ ...previous, ...kept }, ingressSettings(tx)))
        throw new StoreError("out-of-sequence", "resource", SETTINGS.kind);
      checkAgainstCluster(tx, settings, nodeId);
      storeSettings(tx, settings);
    }, cause);
  }

  /** Returns the answer of GetIngress. */
  status(): IngressStatus {
    const { store } = this.#options;
    const { routes, unmet } = this.proxies.table();
    return {
      settings: store.view(ingressSettings),
      routes: store.view((read) => routeStatuses(read, routes, (id) => this.proxies.requests(id))),
      unmet: store.view((read) =>
        unmet.map((one) => ({ hasRemedy: false, ...one, serviceName: nameOf(read, one.serviceId) })),
      ),
      policies: store.view(policyStatuses),
      certificates: this.#certificates.statuses(),
      privateRoot: this.#certificates.privateRoot(),
      records: { nodes: [...this.proxies.records()] },
      ...this.proxies.statuses(),
    };
  }
}

function isSame(a: IngressSettings, b: IngressSettings): boolean {
  return Buffer.compare(IngressSettings.encode(a).finish(), IngressSettings.encode(b).finish()) === 0;
}
