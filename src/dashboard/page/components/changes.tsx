interface Change {
  readonly field: string;
  readonly before: string;
  readonly after: string;
  readonly hidden?: boolean;
}

/** A longer list is folded. */
const MAX_OPEN = 6;

/** Shows the differences between two specifications. @param folds whether a long list may be folded */
export function Changes({ changes, folds }: { readonly changes: readonly Change[]; readonly folds?: boolean }) {
  if (changes.length === 0) return null;
  const list = (
    <dl class="changes">
      {changes.map(({ field, before, after, hidden }) => (
        <div key={`${field} ${after}`}>
          <dt>{field}</dt>
          <dd>
            {hidden && <span class="muted">changed; the value is not kept</span>}
            {before && <del>{before}</del>}
            {before && <span class="muted"> → </span>}
            {after ? <ins>{after}</ins> : before && <span class="muted">removed</span>}
          </dd>
        </div>
      ))}
    </dl>
  );
  if (!folds || changes.length <= MAX_OPEN) return list;
  return (
    <details>
      <summary>{changes.length} fields</summary>
      {list}
    </details>
  );
}
