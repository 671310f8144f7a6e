import type { ComponentChildren } from "preact";
import { capital } from "../format.js";
import { usePart } from "../live.js";
import type { Target } from "../route.js";
import { Card, Empty, PageHeader } from "./layout.js";
import { Failure } from "./message.js";

/** Shows a part of the view once its data is there, or why it is not. */
export function Loaded<Data>({ part, children }: { readonly part: string; children(data: Data): ComponentChildren }) {
  const { data, failure } = usePart<Data>(part);
  if (failure !== undefined) return <Failure text={failure} />;
  return data === undefined ? <Loading /> : children(data);
}

interface LoadedObjectProps<Data> {
  readonly part: string;
  readonly parent: { readonly title: string; readonly to: Target };
  children(data: Data): ComponentChildren;
}

/** As {@link Loaded}, for the part without which the screen of an object has not even a title. */
export function LoadedObject<Data>({ part, parent, children }: LoadedObjectProps<Data>) {
  const { data, failure } = usePart<Data>(part);
  if (failure === undefined) return data === undefined ? <Loading /> : children(data);
  return (
    <>
      <PageHeader title={capital(part)} parent={parent} />
      <Card>
        <Empty icon="search" title={capital(failure)} />
      </Card>
    </>
  );
}

export function Loading() {
  return (
    <p class="loading" role="status">
      Loading…
    </p>
  );
}
