/** Puts the answers to DNS-01 challenges into the DNS, and removes them when no order needs them, whichever leader has added them. */
import { createHash } from "node:crypto";
import type { TxtRecord } from "../../../../api/generated/tswarm/v1/certificates.js";
import { CertificateCause as Cause } from "../../../../api/generated/tswarm/v1/ingress.js";
import type { LookUp } from "../../../../http/look-up.js";
import { addExtension } from "../../../resource-records.js";
import { type DnsApi, DnsError, type DnsProvider } from "../acme/dns-api.js";
import { TxtLookUp } from "../acme/txt-look-up.js";
import { ingressSettings } from "../settings.js";
import { credentialOf, DNS_PROVIDERS } from "./dns-settings.js";
import { txtLeftEvent } from "./events.js";
import { commit, type Job, LocalFailure, pause } from "./job.js";
import { DAY_MS, dnsWaits, MINUTE_MS } from "./limits.js";
import { problemOf } from "./problems.js";
import { CERTIFICATES, changeRecord, keyOf, type Subject, TXT_RECORDS } from "./records.js";

export interface DnsJob extends Job {
  readonly lookUp: LookUp;
  readonly dnsPort: number;
}

const POLL_MS = 2000;
/** A record that takes longer to appear is a problem, and makes room for other orders. */
const USUAL_MS = MINUTE_MS;

/** Resolves when the CA should find the value for the host of a stored order. @throws LocalFailure */
export async function publishTxt(job: DnsJob, subject: Subject, value: string): Promise<void> {
  const { store, clock, dnsPort, signal } = job;
  const resolvers = store.view(ingressSettings).dns?.resolvers ?? [];
  const names = new TxtLookUp({ resolvers, dnsPort, signal });
  const { name, addedMs } = await asLocalFailure(() => add(job, names, subject, value));
  const failures = store.view((read) => CERTIFICATES.get(read, keyOf(subject)))?.failure?.count ?? 0;
  const { patienceMs, settleMs } = dnsWaits(failures);
  // The leader may not see the DNS as the CA does, so its patience has an end.
  while (clock.now() < addedMs + patienceMs) {
    const server = await names.lacking(name, value);
    if (server === undefined) return pause(job, settleMs);
    if (clock.now() >= addedMs + USUAL_MS) {
      const text =
        `${server} does not show the TXT record ${name} yet; ` +
        `after ${patienceMs / MINUTE_MS} minutes, the CA is asked to validate the record anyway`;
      const remedy =
        "if your network resolves the domain differently (split DNS), use 'tsctl ingress enable --dns-resolver 1.1.1.1'";
      throw new LocalFailure(problemOf(Cause.CERTIFICATE_DNS_CHALLENGE, text, remedy));
    }
    await pause(job, POLL_MS);
  }
}

async function add(job: DnsJob, names: TxtLookUp, subject: Subject, value: string): Promise<TxtRecord> {
  const name = await names.recordName(subject.host);
  const id = createHash("sha256").update(`${name} ${value}`).digest("hex").slice(0, 32);
  const { provider, api } = providerOf(job);
  const stored = job.store.view((read) => TXT_RECORDS.get(read, id));
  const txt = stored ?? { id, name, value, createdMs: job.clock.now(), endpoint: "", addedMs: 0 };
  await commit(job, (tx) => {
    addExtension(tx, TXT_RECORDS.kind);
    TXT_RECORDS.put(tx, txt);
    changeRecord(tx, subject, ({ order }) => ({ order: { ...order!, txtId: id } }));
  });
  if (txt.endpoint === api.endpoint) return txt;
  try {
    await provider.add(api, txt);
  } catch (error) {
    // A provider may refuse a record that it has, from a call whose answer was lost.
    if (!stored || (await names.lacking(name, value)) !== undefined) throw error;
  }
  const added = { ...txt, endpoint: api.endpoint, addedMs: job.clock.now() };
  await commit(job, (tx) => TXT_RECORDS.put(tx, added));
  return added;
}

/** Removes a record from the DNS, and then from the store. After a day of failures it leaves that to the operator. @throws LocalFailure */
export function removeTxt(job: DnsJob, txt: TxtRecord): Promise<void> {
  return asLocalFailure(async () => {
    let failure: string | undefined;
    try {
      const { provider, api } = providerOf(job);
      await provider.remove(api, txt);
    } catch (error) {
      if (!(error instanceof DnsError)) throw error;
      if (job.store.view(ingressSettings).dns && job.clock.now() < txt.createdMs + DAY_MS) throw error;
      failure = error.message;
    }
    const event = failure !== undefined && txt.addedMs > 0 ? txtLeftEvent(txt, failure) : undefined;
    await commit(job, (tx) => TXT_RECORDS.remove(tx, txt.id), event);
  });
}

/** @throws DnsError */
function providerOf({ store, lookUp, signal }: DnsJob): { readonly provider: DnsProvider; readonly api: DnsApi } {
  const { dns } = store.view(ingressSettings);
  const provider = DNS_PROVIDERS.get(dns?.provider ?? "");
  if (!dns || !provider) throw new DnsError("there is no DNS provider", "see 'tsctl ingress enable --dns-provider'");
  const credential = dns.secret && store.view((read) => credentialOf(read, dns.secret));
  if (credential === undefined) throw new DnsError(`secret ${dns.secret} not found`, "create it again");
  return { provider, api: { endpoint: dns.endpoint || provider.endpoint, credential, lookUp, signal } };
}

async function asLocalFailure<T>(calls: () => Promise<T>): Promise<T> {
  try {
    return await calls();
  } catch (error) {
    if (!(error instanceof DnsError)) throw error;
    throw new LocalFailure(problemOf(Cause.CERTIFICATE_DNS_CHALLENGE, error.message, error.remedy));
  }
}
