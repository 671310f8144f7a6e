/** Applies the rules of limited certificates to every service of a server. A call without a rule is refused, so a new RPC is closed to them. */
import type { ServiceDefinition, UntypedServiceImplementation } from "@grpc/grpc-js";
import type { Log } from "../../../log/log.js";
import { clientCertificates } from "../../../model/labels/client-labels.js";
import { type CallContextSource, contextOf, statusOf } from "../../../rpc/server-call.js";
import { permissionDenied, unavailable } from "../../../rpc/status-error.js";
import type { Store } from "../../../store/store.js";
import type { StoreReader } from "../../../store/tables.js";
import type { Features } from "../../feature.js";
import { LIMITED_CALLS } from "./calls.js";
import { Scope } from "./scope.js";

type Answer = (error: object | null, response?: unknown, trailer?: unknown) => void;
type Call = CallContextSource & { request?: unknown; emit(event: "error", error: object): boolean };
type Handler = (call: Call, answer?: Answer) => void;

interface Host {
  addService(definition: ServiceDefinition, implementation: UntypedServiceImplementation): void;
}

/** @param server gets services whose requests arrive as bytes */
export function limitedHost(server: Host, store: () => Store | undefined, features: Features, log: Log): Host {
  const guarded = (path: string, handler: Handler): Handler => {
    const rule = LIMITED_CALLS.get(path);
    return (call, answer) => {
      const inScope = <Result>(work: (scope: Scope) => Result): Result => {
        const current = store();
        if (!current) throw unavailable("this manager is starting: try again later");
        return current.view((read) => work(scopeOf(contextOf(call).clientName, read, features)));
      };
      const orFail = (work: () => void): void => {
        try {
          work();
        } catch (error) {
          if (answer) answer(statusOf(error, path, log));
          else call.emit("error", statusOf(error, path, log));
        }
      };
      const { checked, shown } = rule ?? {};
      const filtered: Answer = (error, response, trailer) =>
        error
          ? answer!(error)
          : orFail(() =>
              answer!(
                null,
                inScope((scope) => shown!(response, scope)),
                trailer,
              ),
            );
      orFail(() => {
        inScope((scope) => {
          if (!rule) throw scope.refusal();
          if (checked) call.request = checked(call.request as Buffer, scope);
        });
        handler(call, shown ? filtered : answer);
      });
    };
  };
  return {
    addService(definition, implementation) {
      const handlers = Object.entries(definition).map(([name, { path }]) => [
        name,
        guarded(path, implementation[name] as unknown as Handler),
      ]);
      server.addService(definition, Object.fromEntries(handlers));
    },
  };
}

function scopeOf(clientName: string | undefined, read: StoreReader, features: Features): Scope {
  const labels = read.all("cluster")[0]?.spec?.annotations?.labels;
  const limit = clientCertificates(labels).find(({ name }) => name === clientName)?.limit;
  if (!limit) throw permissionDenied("this client certificate was revoked; create a new certificate on a manager");
  return new Scope(limit, read, features.all);
}
