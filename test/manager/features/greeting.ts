/** A whole feature, as small as one can be: services with the label tswarm.greeting get a record, and clients can ask who is greeted. */
import type { MethodDefinition, UntypedServiceImplementation } from "@grpc/grpc-js";
import type { ServiceSpec } from "../../../src/api/generated/docker/swarmkit/v1/specs.js";
import { serviceName } from "../../../src/manager/calls/names.js";
import { CHOSEN } from "../../../src/manager/control/hooks.js";
import type { Feature, LeaderPart } from "../../../src/manager/feature.js";
import type { Reconciler } from "../../../src/manager/loop/control-loop.js";
import { addExtension, Records } from "../../../src/manager/resource-records.js";
import { harmful } from "../../../src/model/docker/docker-limits.js";
import { oneOf, serviceLabel } from "../../../src/model/labels/label.js";
import { isJob } from "../../../src/model/service-spec.js";
import { unary } from "../../../src/rpc/server-call.js";
import { invalidArgument } from "../../../src/rpc/status-error.js";
import type { Store } from "../../../src/store/store.js";

export const GREETING_LABEL = "tswarm.greeting";

const toBytes = (text: string): Buffer => Buffer.from(text);
const toText = (bytes: Uint8Array): string => Buffer.from(bytes).toString();
const TEXT = { encode: (text: string) => ({ finish: () => toBytes(text) }), decode: toText };
const GREETINGS = new Records("tswarm.greeting", "tswarm.test.Greeting", TEXT, (text) => text);

/** A service of the product has its messages, and the rule for the port of nodes, from a file in proto/. This one borrows a path that has such a rule. */
export const GreetingsService: { readonly list: MethodDefinition<string, string> } = {
  list: {
    path: "/tswarm.v1.Restic/Step",
    requestStream: false,
    requestSerialize: toBytes,
    requestDeserialize: toText,
    responseStream: false,
    responseSerialize: toBytes,
    responseDeserialize: toText,
  },
};

const greetingOf = (spec: ServiceSpec | undefined): string | undefined => spec?.annotations?.labels[GREETING_LABEL];

function greeter(store: Store): Reconciler {
  return {
    name: "greeter",
    selectors: [{ kind: "service" }],
    begin: () => undefined,
    noticed: () => true,
    reconcile: () =>
      store.update((tx) => {
        for (const service of tx.all("service").filter(({ spec }) => greetingOf(spec))) {
          addExtension(tx, GREETINGS.kind);
          GREETINGS.put(tx, `${greetingOf(service.spec)} ${serviceName(service)}`);
        }
        return undefined;
      }),
  };
}

export const GREETING: Feature = {
  labels: [serviceLabel(GREETING_LABEL, "the word with which the service is greeted", oneOf("hello", "hi"))],
  newSettings: [{ level: 2, what: `the label ${GREETING_LABEL}`, isUsedBy: (spec) => greetingOf(spec) !== undefined }],
  use: {
    byService: ({ spec }) =>
      greetingOf(spec) !== undefined && harmful("manager", `the label ${GREETING_LABEL}`, "Docker greets nobody"),
  },
  admission: [
    {
      paths: CHOSEN,
      check({ spec }) {
        if (greetingOf(spec) && isJob(spec)) throw invalidArgument("jobs are not greeted");
      },
    },
  ],
  leader: ({ store }): LeaderPart => ({ reconcilers: [greeter(store)] }),
  rpcs: [
    {
      definition: GreetingsService,
      callers: "users",
      reads: ["list"],
      onLeader: (_, { store, log }): UntypedServiceImplementation => ({
        list: unary(() => store.view((read) => GREETINGS.all(read).join()), log),
      }),
    },
  ],
};
